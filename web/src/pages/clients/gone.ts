import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'

export type Gone = Schemas['GoneClients']

// useGone counts the clients that have left and have no session. The broker's metrics lack them.
export function useGone(): Gone | undefined {
  return useQuery({
    queryKey: ['clients', 'gone'],
    queryFn: () => body(api.GET('/api/v1/clients/gone')),
    enabled: useMay('clients:read'),
    refetchInterval: 5000,
  }).data
}
