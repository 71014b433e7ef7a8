import { exact, bytes } from '../../format/number'
import { Facts } from '../../ui/facts'
import { Panel } from '../../ui/panel'
import type { Detail } from './client'

export function Messages({ of: c }: { of: Detail }) {
  const t = c.traffic
  return (
    <Panel title="Messages">
      <Facts
        of={[
          ['From client', `${exact(t.received)}, ${bytes(t.received_bytes)}`],
          ['To client', `${exact(t.sent)}, ${bytes(t.sent_bytes)}`],
          ['Queued', `${exact(c.queued)}, ${bytes(c.queued_bytes)}`],
          ['In flight', exact(c.in_flight)],
          [
            'Dropped since broker start',
            <span key="d" className={t.dropped ? 'bad' : ''}>
              {exact(t.dropped)}
            </span>,
          ],
          [
            'Rejected',
            <span key="r" className={t.refused ? 'bad' : ''}>
              {exact(t.refused)}
            </span>,
          ],
          ['Write buffer', c.buffered_bytes > 0 && bytes(c.buffered_bytes)],
        ]}
      />
    </Panel>
  )
}
