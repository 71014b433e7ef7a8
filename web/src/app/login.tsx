import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, told } from '../api/client'
import { Button } from '../ui/button'
import { Field } from '../ui/field'
import { become } from './me'
import './login.css'
import { Door } from './door'

export function Login() {
  const client = useQueryClient()
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const ways = useQuery({
    queryKey: ['login'],
    queryFn: () => body(api.GET('/api/v1/login')),
    staleTime: Infinity,
  })
  const login = useMutation({
    mutationFn: () => body(api.POST('/api/v1/login', { body: { name, password } })),
    onSuccess: (me) => become(client, me),
  })
  return (
    <Door title="Log in to Unio">
      <form
        onSubmit={(e) => {
          e.preventDefault()
          login.mutate()
        }}
      >
        <Field label="Name">
          <input autoComplete="username" required autoFocus value={name} onChange={(e) => setName(e.target.value)} />
        </Field>
        <Field label="Password" error={login.error ? told(login.error) : undefined}>
          <input
            type="password"
            autoComplete="current-password"
            required
            value={password}
            onChange={(e) => setPassword(e.target.value)}
          />
        </Field>
        <Button kind="main" type="submit" busy={login.isPending}>
          Log in
        </Button>
      </form>
      {ways.data?.items.map((way) => (
        <a className="button" key={way.path} href={'.' + way.path}>
          {way.label}
        </a>
      ))}
      <p className="muted">
        No password? Run <code>unio console</code> on the broker's host for a login link.
      </p>
    </Door>
  )
}
