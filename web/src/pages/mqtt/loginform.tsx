import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { body, api } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Check } from '../../ui/check'
import { Panel } from '../../ui/panel'
import type { Login } from './connection'

const first: Login = { listener: '', clientId: '', username: '', password: '', version: 5, clean: true }

export function LoginForm({ connect }: { connect: (l: Login) => void }) {
  const [login, setLogin] = useState(first)
  const listeners = useQuery({ queryKey: ['listeners'], queryFn: () => body(api.GET('/api/v1/listeners')) })
  const text = (name: 'clientId' | 'username' | 'password', label: string, help?: string) => (
    <Field label={label} help={help}>
      <input
        type={name === 'password' ? 'password' : 'text'}
        autoComplete="off"
        value={login[name]}
        required={name === 'username' && login.password !== ''}
        onChange={(e) => setLogin({ ...login, [name]: e.target.value })}
      />
    </Field>
  )
  return (
    <Panel title="Connect">
      <form
        className="panel-body form"
        onSubmit={(e) => {
          e.preventDefault()
          connect(login)
        }}
      >
        <Field label="Listener" help="The listener's access rules apply, as for any device.">
          <select value={login.listener} onChange={(e) => setLogin({ ...login, listener: e.target.value })}>
            <option value="">First listener</option>
            {listeners.data?.items
              .filter((l) => l.protocol !== 'http_api')
              .map((l) => (
                <option key={l.name}>{l.name}</option>
              ))}
          </select>
        </Field>
        {text('clientId', 'Client id', 'Leave empty to let the broker assign one.')}
        {text('username', 'User')}
        {text('password', 'Password')}
        <Field label="Version">
          <select
            value={login.version}
            onChange={(e) => setLogin({ ...login, version: Number(e.target.value) as 4 | 5 })}
          >
            <option value={5}>MQTT 5.0</option>
            <option value={4}>MQTT 3.1.1</option>
          </select>
        </Field>
        <Check label="Clean session" checked={login.clean} onChange={(clean) => setLogin({ ...login, clean })} />
        <div className="wide">
          <Button kind="main" type="submit">
            Connect
          </Button>
        </div>
      </form>
    </Panel>
  )
}
