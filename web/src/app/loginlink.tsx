import { useMutation, useQueryClient } from '@tanstack/react-query'
import { Link, useNavigate, useParams } from '@tanstack/react-router'
import { api, body, told } from '../api/client'
import { Button } from '../ui/button'
import { Door } from './door'
import { become } from './me'

// LoginLink is where the link of "unio console" leads. It takes a click, so that a link preview
// does not use it up.
export function LoginLink() {
  const { token }: { token?: string } = useParams({ strict: false })
  const client = useQueryClient()
  const navigate = useNavigate()
  const login = useMutation({
    mutationFn: () => body(api.POST('/api/v1/login/link', { body: { token: token ?? '' } })),
    onSuccess: (me) => {
      become(client, me)
      void navigate({ to: '/', replace: true })
    },
  })
  return (
    <Door title="Log in to Unio">
      <Button kind="main" autoFocus busy={login.isPending} onClick={() => login.mutate()}>
        Open the console
      </Button>
      {login.error && (
        <p className="bad" role="alert">
          {told(login.error)}
        </p>
      )}
      <Link to="/">Use a password instead</Link>
    </Door>
  )
}
