import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../api/client'
import { useTenant } from '../app/session'
import { timeAt } from '../format/time'
import { titleOf } from '../pages/problems/query'
import type { Mark } from '../ui/chartoptions'
import { periodOf, type Range } from './range'

// BrokerMark is a start of the broker, or the beginning of a problem.
export type BrokerMark = Mark & {
  isStart: boolean
  isOfClient?: boolean // It is the problem of one client or connection.
  node?: string // that has started, in a cluster
}

const none: readonly BrokerMark[] = []
const kept: Range = { seconds: 30 * 86_400 } // by the histories of metrics and problems

const kindsOfClients = new Set(['slow', 'flapping', 'denied', 'dropped', 'refused', 'limited', 'unsupported'])

export function ofStart({ time, node }: Schemas['Start']): BrokerMark {
  const text = node ? `The node ${node} started` : 'The broker started'
  return { time: Date.parse(time) / 1000, title: 'Start', text, colour: 'faint', isStart: true, node }
}

export function ofIncident(i: Schemas['Incident']): BrokerMark {
  const title = titleOf(i)
  const who = [i.name, i.client, i.user].find(Boolean)
  return {
    time: Date.parse(i.since) / 1000,
    title,
    text: `${title}${who ? ` (${who})` : ''}: ${i.summary}`,
    colour: i.severity === 'error' || i.cause === 'crash' ? 'bad' : 'warn',
    isCause: i.cause === 'crash' || i.kind === 'machine',
    isStart: false,
    isOfClient: kindsOfClients.has(i.kind),
  }
}

// restartsOf returns when the whole broker has come back. The start of one node of a cluster is none of
// these times, because the other nodes have gone on receiving messages.
export const restartsOf = (marks: readonly BrokerMark[]): number[] =>
  marks.filter((m) => m.isStart && !m.node).map((m) => m.time)

async function readMarks(): Promise<BrokerMark[]> {
  const from = timeAt(periodOf(kept)[0])
  const [history, incidents] = await Promise.all([
    body(api.GET('/api/v1/history', { params: { query: { series: ['connections'], from, points: 1 } } })),
    body(api.GET('/api/v1/problems/history', { params: { query: { limit: 1000 } } })),
  ])
  const problems = incidents.items.filter((i) => i.severity !== 'info')
  return [...(history.starts ?? []).map(ofStart), ...problems.map(ofIncident)].sort((a, b) => a.time - b.time)
}

const withoutClients = (marks: BrokerMark[]) => marks.filter((m) => !m.isOfClient)

// useMarks returns the marks of the last month, the oldest first. The operators of a tenant get none.
// forValues leaves out the problems of single clients, which do not explain the values of a topic.
export function useMarks({ forValues = false } = {}): { marks: readonly BrokerMark[]; error: Error | null } {
  const { data, error } = useQuery({
    queryKey: ['marks'],
    queryFn: readMarks,
    select: forValues ? withoutClients : undefined,
    enabled: !useTenant(),
    placeholderData: keepPreviousData,
    refetchInterval: 30_000,
  })
  return { marks: data ?? none, error }
}
