import { Link } from '@tanstack/react-router'
import { exact, dateAndTime, timeOfDay } from '../format/number'
import { mountOf } from '../pages/tenants/mount'
import { Id } from '../ui/id'
import type { Event } from './events'

const bad = new Set(['refused', 'denied', 'dropped', 'limited', 'fault'])
const ask: Record<string, string> = { publish: 'publish', receive: 'receive', subscribe: 'subscribe', will: 'publish' }

// said returns what has happened, in a few words.
function said(e: Event): string {
  switch (e.event) {
    case 'connected':
      return 'connected'
    case 'disconnected':
      return e.reason ?? 'disconnected'
    case 'refused':
      return `refused: ${e.reason ?? e.cause ?? ''}`
    case 'denied':
      return `not authorized to ${ask[e.cause ?? ''] ?? e.cause ?? ''}`
    case 'would_deny':
      return `the rules on trial would not let it ${ask[e.cause ?? ''] ?? e.cause ?? ''}${e.reason ? ` (${e.reason})` : ''}`
    case 'dropped':
      return `dropped ${e.count === 1 ? 'a message' : `${exact(e.count)} messages`}: ${e.reason ?? e.cause ?? ''}`
    default:
      return [e.event, e.reason].filter(Boolean).join(': ')
  }
}

export function EventLine({ e, client }: { e: Event; client: boolean }) {
  return (
    <li className="event">
      <time className="faint" dateTime={e.time} title={dateAndTime(e.time)}>
        {timeOfDay(e.time)}
      </time>
      {client &&
        (e.client ? (
          <Link to="/clients/client" search={{ id: e.client, mount: mountOf(e.tenant) }}>
            <Id of={e.client} />
          </Link>
        ) : (
          <span className="faint">{e.address ?? ''}</span>
        ))}
      <span className={`break ${bad.has(e.event) ? 'bad' : ''}`}>
        {said(e)}
        {e.event !== 'dropped' && e.count > 1 && <span className="faint"> {exact(e.count)} times</span>}
        {e.several ? (
          <span className="faint"> several topics</span>
        ) : (
          e.topic && <span className="mono muted"> {e.topic}</span>
        )}
        {e.tenant && <span className="faint"> in {e.tenant}</span>}
        {e.node && <span className="faint"> on {e.node}</span>}
        {e.option && (
          <span className="faint">
            {' '}
            {e.option}
            {e.limit && ` ${e.limit}`}
          </span>
        )}
        {e.event === 'denied' && !e.tenant && ask[e.cause ?? ''] && (
          <>
            {' '}
            <Link
              to="/access"
              search={{
                part: 'simulate',
                action: ask[e.cause ?? ''],
                client: e.client,
                user: e.user,
                topic: e.topic,
                listener: e.listener,
              }}
            >
              Why?
            </Link>
          </>
        )}
      </span>
    </li>
  )
}
