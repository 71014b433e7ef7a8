import type { Schemas } from '../../api/client'
import { exact } from '../../format/number'
import { ManualLink } from '../../ui/manuallink'
import type { Subject } from './query'
import './problems.css'

// The place in the manual that explains each kind of problem.
const pages: Record<Subject['kind'], string> = {
  machine: 'cluster.md#status',
  store: 'resources.md',
  broker: 'console.md#problems',
  bridge: 'guides/bridge.md#when-the-bridge-breaks',
  flow: 'flows.md#retries-and-dead-letters',
  certificate: 'listeners.md#certificate-reload',
  settings: 'unio.conf.md',
  slow: 'concepts.md#sessions-and-queues',
  flapping: 'guides/clients.md',
  denied: 'reasons.md#denied',
  dropped: 'reasons.md#dropped',
  refused: 'reasons.md#refused',
  limited: 'reasons.md#limited',
  unsupported: 'console.md#problems',
  stream: 'streams.md',
  queue: 'queues.md',
  missing: 'console.md#missing-clients',
}

// remedyPage returns the place in the manual that says what to do about a problem.
export function remedyPage({ kind, cause }: Subject): string {
  if (cause === 'taken_over') return 'guides/refused.md#duplicate-client-ids'
  if (kind === 'settings' && cause === 'anonymous') return 'guides/closing.md'
  if (kind === 'flow' && cause === 'silent') return 'flows-state.md#silence'
  if (kind === 'broker' && cause === 'crash') return 'console.md#after-a-crash'
  const hasOwnSection = cause && (kind === 'refused' || kind === 'dropped')
  return hasOwnSection ? `${pages[kind]}-${cause}` : pages[kind]
}

const nearlyFull = 0.8 // of a limit, as for the problem "Slow consumer"

const option = (name: string) => (
  <ManualLink page={`unio.conf.md#${name}`}>
    <code>{name}</code>
  </ManualLink>
)

// QueueRemedy says what to do about a client's queue that is full, or nearly so.
export function QueueRemedy({ of: c }: { of: Schemas['ClientDetail'] }) {
  const manyMessages = !!c.queue_limit && c.queued >= nearlyFull * c.queue_limit
  const manyBytes = !!c.queue_limit_bytes && c.queued_bytes >= nearlyFull * c.queue_limit_bytes
  if (c.internal || (!manyMessages && !manyBytes)) {
    return null
  }
  const advice =
    c.state === 'connected'
      ? 'The client reads more slowly than messages arrive: give it fewer topics, or spread them over several clients with a shared subscription.'
      : 'The client is offline: reconnect it, or delete its session if it is gone for good.'
  if (c.queue_by_room && !manyBytes) {
    return (
      <p className="panel-body remedy">
        <b className="warn">
          This queue has room for about {exact(c.queue_limit ?? 0)} messages, and loses one for each message beyond
          that.
        </b>{' '}
        {advice} <ManualLink page={pages.slow}>How far a queue grows</ManualLink>
      </p>
    )
  }
  return (
    <p className="panel-body remedy">
      <b className="warn">
        This queue holds at most{' '}
        {manyMessages ? `${exact(c.queue_limit ?? 0)} messages` : `${exact(c.queue_limit_bytes ?? 0)} bytes`}, and drops
        messages beyond that.
      </b>{' '}
      {advice} To keep more messages, raise {option(manyMessages ? 'max_queued_messages' : 'max_queued_bytes')}. To keep
      the newest ones, set {option('queue_full')} to <code>oldest</code>.
    </p>
  )
}
