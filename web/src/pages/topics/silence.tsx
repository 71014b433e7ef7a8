import { Empty } from '../../ui/empty'

export function Silence() {
  return (
    <Empty title="No messages yet">
      <p>Topics appear here when a client publishes:</p>
      <code>unio pub -t home/kitchen/temperature -m 21.5</code>
    </Empty>
  )
}
