import { useInfiniteQuery, useQueryClient, type InfiniteData } from '@tanstack/react-query'
import { Fragment } from 'react'
import { api, body, type Schemas } from '../api/client'
import { useLive } from '../api/live'
import { dayOf } from '../format/number'
import { Button } from '../ui/button'
import { Loaded } from '../ui/loaded'
import { Empty } from '../ui/empty'
import './events.css'
import { EventLine } from './eventline'

export type Event = Schemas['TimelineEvent']
export type EventFilter = { client?: string; tenant?: string; event?: string[]; cause?: string }

const page = 50
const mostLive = 500 // events that a page keeps when new ones come

// toldBefore reports whether another event says the same: what the rules deny is also a message that
// was dropped.
const toldBefore = (e: Event) => e.event === 'dropped' && e.cause === 'not_authorized'

function matches(e: Event, f: EventFilter): boolean {
  return (
    (!f.client || (e.client === f.client && e.tenant === f.tenant)) &&
    (!f.cause || e.cause === f.cause) &&
    (!f.event?.length || f.event.includes(e.event))
  )
}

// keyOf names an event. Each machine of a cluster has numbers of its own.
export const keyOf = (e: Event) => `${e.id} ${e.node ?? ''}`

// newer puts the new events in front. An event that has happened again replaces the one before.
export function newer(old: Event[], add: Event[]): Event[] {
  const keys = new Set(add.map(keyOf))
  return [...add.toReversed(), ...old.filter((e) => !keys.has(keyOf(e)))].slice(0, mostLive)
}

// beginsDay reports whether an event needs a heading with its date. The events of today need none.
export function beginsDay(e: Event, above?: Event): boolean {
  return dayOf(e.time) !== dayOf(above?.time ?? new Date().toISOString())
}

type Props = { filter: EventFilter; empty?: string; short?: boolean }

// Events shows what has happened, the newest first, and goes on by itself.
export function Events({ filter, empty = 'No events yet', short }: Props) {
  const client = useQueryClient()
  const key = ['timeline', filter]
  const found = useInfiniteQuery({
    queryKey: key,
    queryFn: ({ pageParam }) => {
      const query = { ...filter, limit: page, cursor: pageParam || undefined }
      return body(api.GET('/api/v1/timeline', { params: { query } }))
    },
    initialPageParam: '',
    getNextPageParam: (last) => last.next,
  })
  useLive(filter.client && !filter.tenant ? `timeline:${filter.client}` : 'timeline', 'timeline', ({ events }) => {
    const add = (events ?? []).filter((e) => matches(e, filter))
    if (add.length > 0) {
      client.setQueryData<InfiniteData<Schemas['TimelinePage'], string>>(
        key,
        (old) =>
          old && {
            ...old,
            pages: old.pages.map((p, i) => (i === 0 ? { ...p, items: newer(p.items, add) } : p)),
          },
      )
    }
  })
  return (
    <Loaded of={{ ...found, data: found.data?.pages.flatMap((p) => p.items) }}>
      {(all) =>
        all.length === 0 ? (
          <Empty title={empty} />
        ) : (
          <>
            <ol className={short ? 'events short' : 'events'} tabIndex={short ? 0 : undefined}>
              {all
                .filter((e) => filter.cause || !toldBefore(e))
                .map((e, i, shown) => (
                  <Fragment key={keyOf(e)}>
                    {beginsDay(e, shown[i - 1]) && <li className="event muted">{dayOf(e.time)}</li>}
                    <EventLine e={e} client={!filter.client} />
                  </Fragment>
                ))}
            </ol>
            {found.hasNextPage && !short && (
              <div className="panel-body">
                <Button busy={found.isFetchingNextPage} onClick={() => void found.fetchNextPage()}>
                  Show older events
                </Button>
              </div>
            )}
          </>
        )
      }
    </Loaded>
  )
} // events that a page keeps when new ones come
