import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../api/client'
import { useTenant } from '../app/session'
import { say, sayError } from '../ui/toast'

export type Pin = Schemas['Pin']

const queryKey = ['pins']

// usePins returns the charts that are pinned to Overview, which the operators of a tenant do not have.
export function usePins() {
  return useQuery({
    queryKey,
    queryFn: async () => (await body(api.GET('/api/v1/pins'))).items,
    enabled: !useTenant(),
    refetchInterval: 30_000,
  })
}

// usePinning returns the functions that pin a chart and unpin it.
export function usePinning() {
  const client = useQueryClient()
  const common = { onError: sayError, onSettled: () => client.invalidateQueries({ queryKey }) }
  const pin = useMutation({
    ...common,
    mutationFn: (chart: Schemas['NewPin']) => api.POST('/api/v1/pins', { body: chart }),
    onSuccess: () => say('The chart is on Overview, for all operators'),
  })
  const unpin = useMutation({
    ...common,
    mutationFn: ({ id }: Pin) => api.DELETE('/api/v1/pins/{id}', { params: { path: { id } } }),
    onSuccess: () => say('The chart is removed from Overview'),
  })
  return { pin: pin.mutate, unpin: unpin.mutate, busy: pin.isPending || unpin.isPending }
}
