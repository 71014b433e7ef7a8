import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { exact } from '../../format/number'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'

// Validations shows those of flow_file, if there are any.
export function Validations() {
  const all = useQuery({
    queryKey: ['validations'], queryFn: () => body(api.GET('/api/v1/validations')), refetchInterval: 2000,
  }).data?.items ?? []
  return all.length > 0 && (
    <Panel title="Validations">
      <Table label="Validations" head={['Name', 'Topics', 'Valid', 'Invalid', 'On failure', 'Last failure']}>
        {all.map((v, i) => (
          <tr key={i}>
            <td>{v.name}<div className="faint">{v.node}</div></td>
            <td className="mono">{v.topics.join(', ')}</td>
            <td>{exact(v.valid)}</td>
            <td className={v.invalid > 0 ? 'warn' : ''}>{exact(v.invalid)}</td>
            <td>{v.on_failure}</td>
            <td className="muted">{v.last_failure}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
