import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { body, api, told } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'

const whole = 1 << 20 // bytes of a payload; enough for nearly all

export function BeginTrace({ begun }: { begun: (id: number) => void }) {
  const [search] = useAddress()
  const mayRead = useMay('payloads:read')
  const client = useQueryClient()
  const [form, setForm] = useState({
    client: search.client ?? '',
    user: '',
    address: '',
    topic: '',
    minutes: '10',
    payload: '0',
  })
  const begin = useMutation({
    mutationFn: () => {
      const { minutes, payload, ...who } = form
      const chosen = Object.fromEntries(Object.entries(who).filter(([, v]) => v !== ''))
      return body(
        api.POST('/api/v1/traces', {
          body: { ...chosen, max_seconds: 60 * Number(minutes), payload: Number(payload) },
        }),
      )
    },
    onSuccess: (t) => {
      void client.invalidateQueries({ queryKey: ['traces'] })
      begun(t.id)
    },
  })
  const text = (name: 'client' | 'user' | 'address' | 'topic', label: string, example: string) => (
    <Field label={label}>
      <input value={form[name]} placeholder={example} onChange={(e) => setForm({ ...form, [name]: e.target.value })} />
    </Field>
  )
  return (
    <Panel title="New trace">
      <form
        className="panel-body form"
        onSubmit={(e) => {
          e.preventDefault()
          begin.mutate()
        }}
      >
        {text('client', 'Client id', 'sensor-1')}
        {text('user', 'User', 'any')}
        {text('address', 'Address', '10.1.0.0/16')}
        {text('topic', 'Topic filter', 'any')}
        <Field label="Duration">
          <select value={form.minutes} onChange={(e) => setForm({ ...form, minutes: e.target.value })}>
            {[1, 10, 60].map((m) => (
              <option key={m} value={m}>
                {m} min
              </option>
            ))}
          </select>
        </Field>
        <Field
          label="Payloads"
          help={mayRead ? 'Passwords are never recorded.' : 'Recording payloads requires the operator role.'}
        >
          <select
            disabled={!mayRead}
            value={form.payload}
            onChange={(e) => setForm({ ...form, payload: e.target.value })}
          >
            <option value="0">Not recorded</option>
            <option value="64">First 64 bytes</option>
            <option value={whole}>Full</option>
          </select>
        </Field>
        <div className="wide tools">
          <Button kind="main" type="submit" busy={begin.isPending}>
            Start
          </Button>
          {begin.error && (
            <span className="bad" role="alert">
              {told(begin.error)}
            </span>
          )}
        </div>
      </form>
    </Panel>
  )
}
