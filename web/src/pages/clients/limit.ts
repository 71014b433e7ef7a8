import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useMayEverywhere } from '../../app/session'

// useQueueLimit returns how many messages may wait for a client, and 0 if this is not known or there
// is no limit.
export function useQueueLimit(): number {
  const options = useQuery({
    queryKey: ['config', 'options'],
    queryFn: () => body(api.GET('/api/v1/config/options')),
    enabled: useMayEverywhere('config:read'),
    staleTime: 60_000,
  })
  return Number(options.data?.items.find((o) => o.name === 'max_queued_messages')?.value ?? 0)
}
