import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useTenant } from '../../app/session'

// Mounts has, for each client id, the mount points of listeners below which a client has that id.
export type Mounts = ReadonlyMap<string, readonly string[]>

async function readMounts(ids: string[], signal: AbortSignal): Promise<Mounts> {
  const query = { id: ids, include: 'all' as const, limit: 500 }
  const { items } = await body(api.GET('/api/v1/clients', { params: { query }, signal }))
  const mounts = new Map<string, string[]>()
  for (const c of items) {
    if (c.mount_point) {
      mounts.set(c.id, [...(mounts.get(c.id) ?? []), c.mount_point])
    }
  }
  return mounts
}

// useMounts finds the Mounts of up to 200 client ids. The clients of a tenant all have the same mount point.
export function useMounts(ids: string[]): Mounts | undefined {
  const own = useTenant()
  return useQuery({
    queryKey: ['clients', 'mounts', ids],
    queryFn: ({ signal }) => readMounts(ids, signal),
    enabled: !own && ids.length > 0,
    refetchInterval: 10_000,
    placeholderData: keepPreviousData,
  }).data
}
