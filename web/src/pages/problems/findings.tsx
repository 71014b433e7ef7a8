import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { type Schemas, body, api } from '../../api/client'
import { exact, span, secondsSince } from '../../format/number'
import { State } from '../../ui/state'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'

type Finding = Schemas['Finding']
const kinds: Record<Finding['kind'], string> = {
  slow: 'Slow consumer', flapping: 'Flapping client', denied: 'Denied', dropped: 'Dropped messages',
  refused: 'Refused', limited: 'Limit reached', certificate: 'Certificate expiry', store: 'Disk',
  machine: 'Node lost',
}

export function Findings() {
  const found = useQuery({
    queryKey: ['problems'], queryFn: () => body(api.GET('/api/v1/problems')), refetchInterval: 5000,
  })
  return (
    <Panel>
      <Loaded of={found}>
        {({ items }) => items.length === 0
          ? (
            <Empty title="No problems">
              Slow consumers, flapping clients, denials, dropped messages and expiring certificates appear here.
            </Empty>
          )
          : (
            <Table label="Problems" head={['Problem', 'Client', 'Details', 'Count', 'Last seen', '']}>
              {items.map((p) => (
                <tr key={p.kind + (p.client ?? '') + (p.cause ?? '') + p.text + (p.node ?? '')}>
                  <td><State kind="bad">{kinds[p.kind]}</State></td>
                  <td className="break">{p.client && <Link className="mono" to="/clients/client" search={{ id: p.client }}>{p.client}</Link>}</td>
                  <td className="break">{p.text}{p.node && <span className="faint"> on {p.node}</span>}</td>
                  <td>{exact(p.count)}</td>
                  <td className="muted">{p.last && p.kind !== 'certificate' && `${span(secondsSince(p.last))} ago`}</td>
                  <td className="acts">
                    {p.client && p.kind !== 'slow' && (
                      <Link to="/problems" search={{ part: 'events', event: p.kind === 'flapping' ? undefined : p.kind, client: p.client }}>
                        Events
                      </Link>
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )}
      </Loaded>
    </Panel>
  )
}
