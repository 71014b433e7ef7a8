import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useAddress } from '../../app/where'
import { dateAndTime, secondsSince, span } from '../../format/number'
import { Chip } from '../../ui/chip'
import { Empty } from '../../ui/empty'
import { ErrorText } from '../../ui/errortext'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { Table } from '../../ui/table'
import { kinds, marks, titleOf } from './query'
import { Who } from './who'

const limit = 200

function IncidentRow({ of: i }: { of: Schemas['Incident'] }) {
  return (
    <tr>
      <td>
        <State kind={i.resolved ? 'off' : marks[i.severity]}>{titleOf(i)}</State>
      </td>
      <td className="break who">
        <Who of={i} />
      </td>
      <td className="break">
        <ErrorText sentence={i.summary} original={i.detail} />
      </td>
      <td className="unbroken">{dateAndTime(i.since)}</td>
      <td className="unbroken">
        {i.resolved ? (
          `after ${span(secondsSince(i.since, Date.parse(i.resolved)))}`
        ) : (
          <span className="warn">not yet</span>
        )}
        {i.times > 1 && <div className="muted">occurred {i.times} times</div>}
      </td>
    </tr>
  )
}

// History lists when problems were raised and resolved, the newest first.
export function History() {
  const [{ kind }, setSearch] = useAddress()
  const found = useQuery({
    queryKey: ['problems', 'history', kind],
    queryFn: () => body(api.GET('/api/v1/problems/history', { params: { query: { kind, limit } } })),
    refetchInterval: 5000,
  })
  return (
    <>
      <div className="tools">
        <Chip on={!kind} onClick={() => setSearch({ kind: '' })}>
          All
        </Chip>
        {Object.entries(kinds).map(([key, title]) => (
          <Chip key={key} on={kind === key} onClick={() => setSearch({ kind: key })}>
            {title}
          </Chip>
        ))}
      </div>
      <Loaded of={found}>
        {({ items, missing }) => (
          <Panel>
            {missing && (
              <p className="panel-head warn">The history of {missing.join(' and ')} is missing: no response.</p>
            )}
            {items.length === 0 ? (
              <Empty title="No problems were recorded">
                Each problem is listed here until 30 days after it was resolved.
              </Empty>
            ) : (
              <Table label="History" head={['Problem', 'Who', 'Details', 'Raised', 'Resolved']}>
                {items.map((i) => (
                  <IncidentRow key={`${i.node} ${i.key} ${i.since}`} of={i} />
                ))}
              </Table>
            )}
            {items.length === limit && (
              <p className="panel-head muted">These are the newest {limit}. Choose a kind to see older ones.</p>
            )}
          </Panel>
        )}
      </Loaded>
    </>
  )
}
