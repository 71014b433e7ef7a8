import { useMutation, useQueryClient } from '@tanstack/react-query'
import { api, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { sayError } from '../../ui/toast'
import { named } from './queries'

export function Pause({ flow }: { flow: Schemas['FlowStatus'] }) {
  const client = useQueryClient()
  const toggle = useMutation({
    mutationFn: () =>
      api.POST(flow.paused ? '/api/v1/flows/{id}/resume' : '/api/v1/flows/{id}/pause', named(flow.name)),
    onSuccess: () => client.invalidateQueries({ queryKey: ['flows'] }),
    onError: sayError,
  })
  return (
    useMay('flows:write') && (
      <Button busy={toggle.isPending} onClick={() => toggle.mutate()}>
        {flow.paused ? 'Resume' : 'Pause'}
      </Button>
    )
  )
}
