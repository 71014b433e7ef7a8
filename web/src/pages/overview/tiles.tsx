import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import type { Now } from '../../api/history'
import { paced, timed } from '../../api/pace'
import { exact, short, bytes, brief } from '../../format/number'
import { Panel } from '../../ui/panel'
import { useGone } from '../clients/gone'
import { Tile } from './tile'

const known = (n: number | undefined, show: (n: number) => string) => (n === undefined ? '–' : show(n))

// useClientSubscriptions counts the subscriptions without the broker's own, which the metrics include.
function useClientSubscriptions(): number | undefined {
  const query = { clients_only: true, limit: 1 }
  return useQuery({
    queryKey: ['subscriptions', 'count'],
    queryFn: () => timed(body(api.GET('/api/v1/subscriptions', { params: { query } }))),
    refetchInterval: paced(5000),
  }).data?.value.subscriptions
}

export function Tiles({ now }: { now: Now }) {
  const gone = useGone()
  const offline = (now.offline_clients ?? 0) + (gone?.offline ?? 0)
  const subscriptions = useClientSubscriptions()
  return (
    <Panel className="tiles">
      <Tile
        name="Connected"
        value={known(now.connections, exact)}
        to="/clients"
        search={{ state: 'connected' }}
        note={offline ? `and ${gone?.full ? 'at least ' : ''}${exact(offline)} offline` : ''}
      />
      <Tile
        name="Queued"
        value={known(now.queue_messages, short)}
        to="/clients"
        search={{ sort: '-queued' }}
        note={`${now.queue_bytes ? bytes(now.queue_bytes) : 'messages'} for clients`}
      />
      <Tile name="Latency, p99" value={known(now.delivery_p99, brief)} note="to subscribers" />
      <Tile
        name="Retained"
        value={known(now.retained_user_messages, short)}
        to="/retained"
        note={`${bytes(now.retained_bytes ?? 0)} with $SYS`}
      />
      <Tile name="Subscriptions" value={known(subscriptions, short)} to="/subscriptions" note="of clients" />
      <Tile name="CPU" value={known(now.cpu, (n) => `${(100 * n).toFixed(1)} %`)} note="of one core" />
      <Tile
        name="Memory"
        value={known(now.resident_bytes, bytes)}
        note={`${known(now.heap_bytes, bytes)} of it heap`}
      />
    </Panel>
  )
}
