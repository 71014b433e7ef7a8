import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useInterval } from '../things/queries'

export type Queue = Schemas['QueueStatus']

// useQueues returns the queues of the operator, or else of a tenant.
export const useQueues = (tenant?: string) =>
  useQuery({
    queryKey: ['queues', tenant],
    refetchInterval: useInterval(),
    queryFn: () => body(api.GET('/api/v1/queues', { params: { query: { tenant } } })),
  })
