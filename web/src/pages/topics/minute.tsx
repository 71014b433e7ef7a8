import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { EventLine } from '../../events/eventline'
import { keyOf } from '../../events/events'
import { recentTime, timeAt } from '../../format/time'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'

const limit = 100

// Minute lists the connects and disconnects of the minute that has a time, in seconds since 1970.
export function Minute({ time }: { time: number }) {
  const start = 60 * Math.floor(time / 60)
  const query = { from: timeAt(start), to: timeAt(start + 60), event: ['connected', 'disconnected'], limit }
  const found = useQuery({
    queryKey: ['timeline of a minute', start],
    placeholderData: keepPreviousData,
    queryFn: () => body(api.GET('/api/v1/timeline', { params: { query } })),
  })
  return (
    <Panel
      title="Connects and disconnects"
      aside={<span className="muted">in the minute from {recentTime(query.from)}</span>}
    >
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <p className="panel-body muted">The timeline has none in this minute.</p>
          ) : (
            <ol className="events">
              {items.map((e) => (
                <EventLine key={keyOf(e)} e={e} client />
              ))}
              {items.length === limit && <li className="event muted">These are the last {limit} of this minute.</li>}
            </ol>
          )
        }
      </Loaded>
    </Panel>
  )
}
