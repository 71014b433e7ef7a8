import { Empty } from '../../ui/empty'
import { Suggestion } from '../overview/suggestion'

export function Silence() {
  return (
    <Empty title="No messages yet">
      <p>Topics appear here when a client publishes:</p>
      <Suggestion command="pub" rest="-t home/kitchen/temperature -m 21.5" />
    </Empty>
  )
}
