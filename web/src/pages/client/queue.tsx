import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { bytes, plural } from '../../format/number'
import { fromBase64, preview } from '../../format/payload'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { QueueRemedy } from '../problems/remedy'

const most = 100 // messages

// Queue shows the first messages that wait for a client.
export function Queue({ of: c }: { of: Schemas['ClientDetail'] }) {
  const waits = c.queued + c.in_flight > 0
  const found = useQuery({
    queryKey: ['client', c.id, 'queue', c.mount_point],
    queryFn: () =>
      body(
        api.GET('/api/v1/client/queue', {
          params: { query: { id: c.id, mount_point: c.mount_point, limit: most } },
        }),
      ),
    enabled: waits && c.stored,
    refetchInterval: 3000,
  })
  const remedy = c.state === 'offline' && <QueueRemedy of={c} /> // A connected client has it at the top.
  if (!waits || !c.stored) {
    return (
      <Panel title="Queue">
        {remedy}
        <Empty title={waits ? `${plural(c.queued, 'message')} in memory` : 'No queued messages'} />
      </Panel>
    )
  }
  return (
    <Panel
      title="Queue"
      aside={
        <span className="muted">
          {plural(c.queued, 'message')}, {bytes(c.queued_bytes)}
        </span>
      }
    >
      {remedy}
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Queue" head={['Topic', 'QoS', 'State', 'Payload']}>
            {items.map((m) => (
              <tr key={m.ordinal}>
                <td className="mono break">{m.topic}</td>
                <td>{m.qos}</td>
                <td className="muted">{m.state}</td>
                <td className="mono break muted">{m.payload ? preview(fromBase64(m.payload)) : bytes(m.size)}</td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
    </Panel>
  )
}
