import { Link } from '@tanstack/react-router'
import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { Gaps } from './denials'
import { useLearning } from './learning'

// UnusedLines lists the active lines that no recorded request needs. It is absent if there are none.
export function UnusedLines() {
  const learning = useLearning().data
  const recorded = learning !== undefined && learning.state !== 'off'
  const unused = useQuery({
    queryKey: ['learned', 'unused', learning?.requests],
    queryFn: () => body(api.GET('/api/v1/rules/unused')),
    enabled: recorded,
  })
  if (recorded && unused.error) {
    return (
      <p className="bad" role="alert">
        The unused lines are not known: {unused.error.message}
      </p>
    )
  }
  return (
    recorded &&
    unused.data &&
    unused.data.items.length > 0 && (
      <Panel title="Unused lines">
        <div className="panel-body learned">
          <p>
            No recorded request needs these lines. A device that was off, or that does something only rarely, may still
            need them.
          </p>
          <Gaps gaps={unused.data.gaps} missing={unused.data.missing} missed={unused.data.missed} />
        </div>
        <Table label="Unused lines" head={['Place', 'Rule']}>
          {unused.data.items.map((r, i) => (
            <tr key={i}>
              <td className="break">
                <Link to="/access" search={{ part: 'rules', file: r.file, line: String(r.line) }}>
                  {r.file}, line {r.line}
                </Link>
              </td>
              <td className="mono break">{r.text}</td>
            </tr>
          ))}
        </Table>
      </Panel>
    )
  )
}
