import type { Now } from '../../api/history'
import { exact, short, bytes, brief } from '../../format/number'
import { Panel } from '../../ui/panel'
import { Tile } from './tile'

const known = (n: number | undefined, show: (n: number) => string) => (n === undefined ? '–' : show(n))

export function Tiles({ now }: { now: Now }) {
  return (
    <Panel className="tiles">
      <Tile
        name="Connected"
        value={known(now.connections, exact)}
        to="/clients"
        search={{ state: 'connected' }}
        note={now.offline_clients ? `and ${exact(now.offline_clients)} offline` : ''}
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
      <Tile
        name="Subscriptions"
        value={known(now.subscriptions, short)}
        to="/subscriptions"
        search={{ show: 'all' }}
        note="with bridges and flows"
      />
      <Tile name="CPU" value={known(now.cpu, (n) => `${(100 * n).toFixed(1)} %`)} note="of one core" />
      <Tile
        name="Memory"
        value={known(now.resident_bytes, bytes)}
        note={`${known(now.heap_bytes, bytes)} of it heap`}
      />
    </Panel>
  )
}
