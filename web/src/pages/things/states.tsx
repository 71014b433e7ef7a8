import type { Schemas } from '../../api/client'
import { dateAndTime, secondsSince, span } from '../../format/number'
import { State } from '../../ui/state'

const kinds: Record<string, 'on' | 'waits' | 'bad' | undefined> = {
  ACTIVE: 'on',
  COMPLETED: 'on',
  SUCCEEDED: 'on',
  IN_PROGRESS: 'waits',
  PENDING_ACTIVATION: 'waits',
  FAILED: 'bad',
  REJECTED: 'bad',
  TIMED_OUT: 'bad',
  REVOKED: 'bad',
}

// wordsOf turns IN_PROGRESS into "In progress".
export const wordsOf = (status: string): string => status.charAt(0) + status.slice(1).toLowerCase().replaceAll('_', ' ')

// pairsOf returns attributes or details in one line.
export const pairsOf = (all: Record<string, string> = {}): string =>
  Object.entries(all)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ')

// Status is that of a job, an execution or a certificate.
export function Status({ of }: { of: string }) {
  return <State kind={kinds[of] ?? 'off'}>{wordsOf(of)}</State>
}

export function Connectivity({ of: { since } }: { of: Schemas['Thing'] }) {
  return since ? (
    <State kind="on" title={`Since ${dateAndTime(since)}`}>
      Connected · {span(secondsSince(since))}
    </State>
  ) : (
    <State kind="off">Offline</State>
  )
}

export function Ago({ of }: { of: string }) {
  return (
    <span className="muted" title={dateAndTime(of)}>
      {span(secondsSince(of))} ago
    </span>
  )
}
