import { useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { mountOf, tenantOfFilter } from '../tenants/mount'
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

// A Source is a stream to read from. It has a tenant if the broker's operator reads that of a tenant.
// Its filters then begin with the tenant's mount point, which the API neither takes nor returns.
export type Source = Stream & { tenant?: string }

// useSources returns the streams of the operator. For a filter below $tenant/NAME/ it adds those of
// that tenant.
export function useSources(filter: string): Source[] | undefined {
  const tenant = tenantOfFilter(filter)
  const own = useStreams().data?.items
  const ofTenant = useStreams(tenant)
  if (!tenant || !own) {
    return own
  }
  const mounted = (s: Stream): Source => ({
    ...s,
    tenant,
    definition: { ...s.definition, filters: s.definition.filters.map((f) => `${mountOf(tenant)}${f}`) },
  })
  return ofTenant.isFetched ? [...own, ...(ofTenant.data?.items ?? []).map(mounted)] : undefined
}

// useReadableSources returns the sources that store some topic of a filter, if the operator may read them.
export function useReadableSources(filter: string): Source[] {
  const mayRead = useMay('payloads:read')
  const sources = useSources(filter)
  return mayRead ? overlapping(sources ?? [], filter) : []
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
export const overlapping = <S extends Stream>(all: readonly S[], filter: string): S[] =>
  all.filter((s) => s.definition.filters.some((own) => overlaps(own, filter)))
