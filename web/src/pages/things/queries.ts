import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useLiveState } from '../../api/live'
import { useTenant } from '../../app/session'
import { useAddress } from '../../app/where'

// useChosenTenant returns the tenant in the address. A tenant's own operators choose none.
export function useChosenTenant(): string | undefined {
  const [{ tenant }] = useAddress()
  return useTenant() ? undefined : tenant
}

// useInterval returns the ms between two requests, or false while the console is paused.
export function useInterval(): number | false {
  return useLiveState() !== 'paused' && 2000
}

export function useThing(
  name: string,
  tenant: string | undefined,
  options: { enabled?: boolean; refetchInterval?: number | false },
) {
  return useQuery({
    queryKey: ['thing', tenant, name],
    queryFn: () => body(api.GET('/api/v1/things/{name}', { params: { path: { name }, query: { tenant } } })),
    ...options,
  })
}
