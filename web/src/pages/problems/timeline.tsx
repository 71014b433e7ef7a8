import { useAddress } from '../../app/where'
import { Events } from '../../events/events'
import { Chip } from '../../ui/chip'
import { Panel } from '../../ui/panel'

const events = ['connected', 'disconnected', 'refused', 'denied', 'would_deny', 'limited', 'dropped'] as const

// Timeline is the timeline of the broker.
export function Timeline() {
  const [search, setSearch] = useAddress()
  return (
    <>
      <div className="tools">
        <Chip on={!search.event} onClick={() => setSearch({ event: '', cause: '' })}>
          All
        </Chip>
        {events.map((e) => (
          <Chip key={e} on={search.event === e} onClick={() => setSearch({ event: e, cause: '' })}>
            {e}
          </Chip>
        ))}
        {search.cause && (
          <Chip on onClick={() => setSearch({ cause: '' })}>
            {search.cause.replaceAll('_', ' ')} ×
          </Chip>
        )}
        {search.client && (
          <Chip on onClick={() => setSearch({ client: '', tenant: '' })}>
            {search.client} ×
          </Chip>
        )}
      </div>
      <Panel>
        <Events
          filter={{
            client: search.client,
            tenant: search.tenant,
            cause: search.cause,
            event: search.event ? [search.event] : undefined,
          }}
          empty="No matching events"
        />
      </Panel>
    </>
  )
}
