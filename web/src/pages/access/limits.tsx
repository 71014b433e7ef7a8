import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { exact } from '../../format/number'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'

// Limits shows the limit lines of all rules, if there are any.
export function Limits() {
  const all =
    useQuery({ queryKey: ['rules', 'limits'], queryFn: () => body(api.GET('/api/v1/limits')), refetchInterval: 2000 })
      .data?.items ?? []
  return (
    all.length > 0 && (
      <Panel title="Limits">
        <Table label="Limits" head={['Limit', 'Source', 'Hits']}>
          {all.map((l, i) => (
            <tr key={i}>
              <td className="mono break">{l.limit}</td>
              <td className="muted break">
                {l.file}, line {l.line}
                {l.node && ` on ${l.node}`}
              </td>
              <td className={l.hits > 0 ? 'warn' : ''}>{exact(l.hits)}</td>
            </tr>
          ))}
        </Table>
      </Panel>
    )
  )
}
