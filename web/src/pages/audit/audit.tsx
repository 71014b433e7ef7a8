import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useAddress } from '../../app/where'
import { dateAndTime } from '../../format/number'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'

const most = 500

// Audit shows what operators have changed.
export function Audit() {
  const [search, setSearch] = useAddress()
  const found = useQuery({
    queryKey: ['audit'],
    queryFn: () => body(api.GET('/api/v1/audit', { params: { query: { limit: most } } })),
    refetchInterval: 10_000,
  })
  const text = (search.q ?? '').toLowerCase()
  const shown = found.data?.items.filter((r) => JSON.stringify(r).toLowerCase().includes(text))
  return (
    <Page title="Audit" note="who changed what">
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={search.q ?? ''}
          aria-label="Search the audit log"
          placeholder="Operator or operation"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
      </div>
      <Panel>
        <Loaded of={{ ...found, data: shown }}>
          {(all) =>
            all.length === 0 ? (
              <Empty title="No audit records">
                <p>
                  Every operator action is recorded here. Set <code>audit_log</code> to keep the records in a file.
                </p>
              </Empty>
            ) : (
              <Table label="Audit" head={['Time', 'Operator', 'Operation', 'Details', 'Result']}>
                {all.map((r, i) => (
                  <tr key={i}>
                    <td className="muted">{dateAndTime(r.time)}</td>
                    <td>
                      {r.operator.startsWith('(') ? <span className="muted">{r.details?.user}</span> : r.operator}
                      <div className="faint">
                        {r.via === 'socket' ? 'terminal' : r.address}
                        {r.node && ` on ${r.node}`}
                      </div>
                    </td>
                    <td>{r.operation.replaceAll('-', ' ')}</td>
                    <td className="mono break">
                      {Object.entries(r.details ?? {})
                        .filter(([, v]) => v !== '')
                        .map(([name, value]) => (
                          <div key={name}>
                            <span className="faint">{name}</span> {value}
                          </div>
                        ))}
                    </td>
                    <td className={r.status < 400 ? 'muted' : 'bad'}>
                      {r.status < 400 ? 'done' : `refused, ${r.status}`}
                    </td>
                  </tr>
                ))}
              </Table>
            )
          }
        </Loaded>
      </Panel>
    </Page>
  )
}
