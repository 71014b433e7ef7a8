import { bytes } from '../../format/number'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { QueueRemedy } from '../problems/remedy'
import type { Detail } from './client'

const nearlyFull = 0.8 // of a limit, as for the problem "Slow consumer"
const fullBuffer = 1 << 20 // bytes, beyond which the broker writes no more messages for a socket

const isNear = (amount: number, limit?: number) => !!limit && amount >= nearlyFull * limit

const hasFullQueue = (c: Detail) => isNear(c.queued, c.queue_limit) || isNear(c.queued_bytes, c.queue_limit_bytes)

// One large message also fills the buffer, so that counts only for a client that has lost messages.
const hasFullBuffer = (c: Detail) => c.buffered_bytes >= fullBuffer && c.traffic.dropped > 0

// isSlow reports whether a connected client does not keep up with its messages.
export const isSlow = (c: Detail): boolean => c.state === 'connected' && (hasFullQueue(c) || hasFullBuffer(c))

// Slow says what is wrong with a client for which isSlow holds, and what can be done about it.
export function Slow({ of: c }: { of: Detail }) {
  return (
    <Panel title="Slow consumer">
      {hasFullQueue(c) ? (
        <QueueRemedy of={c} />
      ) : (
        <p className="panel-body remedy">
          <b className="warn">
            {bytes(c.buffered_bytes)} wait for this client, and further QoS 0 messages are dropped.
          </b>{' '}
          The client reads more slowly than messages arrive: give it fewer topics, or spread them over several clients
          with a shared subscription. <ManualLink page="reasons.md#dropped-buffer_full">What to do</ManualLink>
        </p>
      )}
    </Panel>
  )
}
