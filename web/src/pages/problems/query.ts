import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useTenant } from '../../app/session'

export type Finding = Schemas['Finding']

// Subject is what a current problem and one of the history have in common.
export type Subject = Pick<Finding, 'kind' | 'name' | 'client' | 'tenant' | 'user' | 'address' | 'cause' | 'node'>

export const kinds: Record<Finding['kind'], string> = {
  machine: 'Cluster',
  store: 'Disk',
  broker: 'Broker',
  bridge: 'Bridge',
  flow: 'Flow',
  certificate: 'Certificate expiry',
  settings: 'Settings',
  slow: 'Slow consumer',
  flapping: 'Flapping client',
  denied: 'Denied',
  dropped: 'Dropped messages',
  refused: 'Refused',
  limited: 'Limit reached',
  unsupported: 'Unsupported topic',
  stream: 'Stream',
  queue: 'Queue',
  missing: 'Missing clients',
}

const causes = new Map([
  ['taken_over', 'Duplicate client id'],
  ['crash', 'Crash'],
  ['anonymous', 'Open listener'],
  ['silent', 'Silence'],
])

export const titleOf = (p: Subject): string => causes.get(p.cause ?? '') ?? kinds[p.kind]

export const marks = { error: 'bad', warning: 'waits', info: 'off' } as const

// useProblems returns the problems, the worst first. The broker looks at all sessions for them, so
// a slow answer is repeated less often.
export function useProblems(interval = 5000) {
  return useQuery({
    queryKey: ['problems'],
    enabled: !useTenant(),
    queryFn: async () => {
      const began = performance.now()
      const { items } = await body(api.GET('/api/v1/problems'))
      return { items, took: performance.now() - began }
    },
    refetchInterval: (q) => Math.min(30_000, Math.max(interval, 30 * (q.state.data?.took ?? 0))),
  })
}
