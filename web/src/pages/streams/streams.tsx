import { useAddress } from '../../app/where'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { useChosenTenant } from '../things/queries'
import { DelayedList } from './delayedlist'
import { QueueList } from './queuelist'
import { StreamList } from './streamlist'

const parts = [
  { name: 'Streams', part: '', Content: StreamList },
  { name: 'Queues', part: 'queues', Content: QueueList },
  { name: 'Delayed messages', part: 'delayed', Content: DelayedList },
] as const

// Streams has everything that keeps messages for later: streams, queues and delayed messages.
export function Streams() {
  const [search] = useAddress()
  const tenant = useChosenTenant()
  const current = parts.find((p) => p.part === search.part) ?? parts[0]
  return (
    <Page title="Streams" note={tenant ? `of the tenant ${tenant}` : 'message history, queues and delayed messages'}>
      <Tabs
        label="Parts"
        of={parts.map((p) => ({
          name: p.name,
          to: '/streams',
          search: { part: p.part, tenant },
          current: p === current,
        }))}
      />
      <current.Content tenant={tenant} />
    </Page>
  )
}
