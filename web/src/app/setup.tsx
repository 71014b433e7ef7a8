import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useNavigate, useParams } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, told } from '../api/client'
import { Button } from '../ui/button'
import { Field } from '../ui/field'
import { Door } from './door'
import { become } from './me'

const shortest = 8 // characters of a password

// Setup is where the link leads that the broker shows at its first start. The token is in the
// fragment of the address, which browsers do not send and servers do not log.
export function Setup() {
  const { token }: { token?: string } = useParams({ strict: false })
  const client = useQueryClient()
  const navigate = useNavigate()
  const [name, setName] = useState('admin')
  const [password, setPassword] = useState('')
  const setup = useMutation({
    mutationFn: () => body(api.POST('/api/v1/setup', { body: { token: token ?? '', name, password } })),
    onSuccess: (me) => {
      become(client, me)
      void navigate({ to: '/', replace: true })
    },
  })
  return (
    <Door title="Welcome to Unio">
      <p className="muted">Choose a name and password for the first operator, who gets the admin role.</p>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          setup.mutate()
        }}
      >
        <Field label="Name">
          <input
            autoComplete="username"
            required
            maxLength={1000}
            value={name}
            onChange={(e) => setName(e.target.value)}
          />
        </Field>
        <Field
          label="Password"
          help={`At least ${shortest} characters`}
          error={setup.error ? told(setup.error) : undefined}
        >
          <input
            type="password"
            autoComplete="new-password"
            required
            minLength={shortest}
            autoFocus
            value={password}
            onChange={(e) => setPassword(e.target.value)}
          />
        </Field>
        <Button kind="main" type="submit" busy={setup.isPending}>
          Create and log in
        </Button>
      </form>
    </Door>
  )
}
