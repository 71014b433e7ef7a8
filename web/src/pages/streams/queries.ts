import { useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { covers, overlaps } from './filters'

export type Stream = Schemas['Stream']

// named returns the parameters of a request about a stream or a queue.
export const named = (name: string, tenant?: string) => ({ params: { path: { name }, query: { tenant } } })

// useStreams returns the streams of the operator, or else of a tenant. It asks for them again at an
// interval in milliseconds.
export const useStreams = (tenant?: string, refetchInterval: number | false = 30_000) =>
  useQuery({
    queryKey: ['streams', tenant],
    queryFn: () => body(api.GET('/api/v1/streams', { params: { query: { tenant } } })),
    refetchInterval,
  })

// useReadableStreams returns the streams if the operator may read their messages.
export function useReadableStreams(): Stream[] {
  const mayRead = useMay('payloads:read')
  const streams = useStreams().data?.items
  return mayRead ? (streams ?? []) : []
}

// useRefresh returns a function that loads a list again after a change.
export function useRefresh(list: 'streams' | 'queues' | 'delayed' | 'replays'): () => Promise<void> {
  const client = useQueryClient()
  return () => client.invalidateQueries({ queryKey: [list] })
}

// covering returns the streams that store every topic of a filter.
export const covering = (all: readonly Stream[], filter: string): Stream[] =>
  all.filter((s) => s.definition.filters.some((own) => covers(own, filter)))

// overlapping returns the streams that store some topic of a filter.
export const overlapping = (all: readonly Stream[], filter: string): Stream[] =>
  all.filter((s) => s.definition.filters.some((own) => overlaps(own, filter)))
