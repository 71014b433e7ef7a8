import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useNavigate, useParams } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, Problem, told } from '../api/client'
import { Button } from '../ui/button'
import { Go } from '../ui/go'
import { Door } from './door'
import { firstOperator, FirstOperatorFields } from './firstoperator'
import { Install } from './install'
import { become } from './me'

// Setup is where the link leads that the broker shows at its first start. The token is in the
// fragment of the address, which browsers do not send and servers do not log.
export function Setup() {
  const { token = '' }: { token?: string } = useParams({ strict: false })
  const [skipped, setSkipped] = useState(false)
  const plan = useQuery({
    queryKey: ['setup plan', token],
    queryFn: () => body(api.POST('/api/v1/setup/plan', { body: { token } })),
    staleTime: Infinity,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  })
  if (plan.isPending) {
    return null
  }
  if (Problem.is(plan.error, 'setup_over')) {
    return <UsedLink />
  }
  if (plan.data && !skipped) {
    return <Install token={token} plan={plan.data} skip={() => setSkipped(true)} />
  }
  return <OnlyOperator token={token} obstacle={plan.error} />
}

// UsedLink is what a bookmark of the setup link leads to.
function UsedLink() {
  return (
    <Door title="This setup link is no longer valid">
      <p className="muted">
        It was used already, or it has expired. If you have no login yet, <code>unio admin setup</code> creates a new
        link.
      </p>
      <Go className="button" to="/">
        Log in
      </Go>
    </Door>
  )
}

// OnlyOperator creates the first operator, and leaves the broker as it is.
function OnlyOperator({ token, obstacle }: { token: string; obstacle: unknown }) {
  const client = useQueryClient()
  const navigate = useNavigate()
  const [operator, setOperator] = useState(firstOperator)
  const setup = useMutation({
    mutationFn: () => body(api.POST('/api/v1/setup', { body: { token, ...operator } })),
    onSuccess: (me) => {
      become(client, me)
      void navigate({ to: '/', replace: true })
    },
  })
  const cannotSetUp = Problem.is(obstacle, 'cannot_set_up') || Problem.is(obstacle, 'not_local')
  return (
    <Door title="Welcome to Unio">
      {cannotSetUp && <p className="warn break">This page cannot set up the broker: {told(obstacle)}</p>}
      <p className="muted">Choose a name and password for the first operator, who gets the admin role.</p>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          setup.mutate()
        }}
      >
        <FirstOperatorFields value={operator} onChange={setOperator} error={setup.error} />
        <Button kind="main" type="submit" busy={setup.isPending}>
          Create and log in
        </Button>
      </form>
    </Door>
  )
}
