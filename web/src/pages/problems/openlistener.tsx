import { useMutation, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { say } from '../../ui/toast'

// OpenListener offers to close a listener that lets anonymous clients in, or to accept that.
export function OpenListener({ name }: { name: string }) {
  const queries = useQueryClient()
  const mayDismiss = useMay('config:write')
  const mayReadRules = useMay('access:read')
  const dismiss = useMutation({
    mutationFn: () => api.PUT('/api/v1/problems/dismissed/anonymous', { params: { query: { listener: name } } }),
    onSuccess: () => queries.invalidateQueries({ queryKey: ['problems'] }),
    onError: (error) => say(error.message),
  })
  return (
    <>
      {mayDismiss && (
        <>
          <Button busy={dismiss.isPending} onClick={() => dismiss.mutate()}>
            Dismiss
          </Button>{' '}
        </>
      )}
      {mayReadRules && (
        <>
          <Link to="/access" search={{ part: 'rules' }}>
            Learn rules
          </Link>
          {' · '}
        </>
      )}
    </>
  )
}
