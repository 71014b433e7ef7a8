import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { Lines } from '../../ui/lines'
import { Modal } from '../../ui/modal'
import { usePaste } from '../settings/paste'

// ListenerDialog writes the lines for another listener.
export function ListenerDialog({ close }: { close: () => void }) {
  const options =
    useQuery({ queryKey: ['config', 'options'], queryFn: () => body(api.GET('/api/v1/config/options')) }).data?.items ??
    []
  const [typed, setTyped] = useState<Record<string, string>>({})
  const [on, setOn] = useState({ tls: false, websockets: false, local: false, anonymous: false })
  const present = (name: string) => options.find((o) => o.name === name)?.value ?? ''
  const port = typed.listener ?? (on.websockets ? (on.tls ? '8081' : '8080') : on.tls ? '8883' : '1883')
  const value = (name: string) => (name === 'listener' ? port : (typed[name] ?? present(name)))
  // with per_listener_settings a new listener would have neither users nor rules
  const security =
    present('per_listener_settings') === 'true' ? ['password_file', 'acl_file', 'rules_file'].filter(present) : []
  const lines = [
    `listener ${port}${on.local ? ' 127.0.0.1' : ''}`,
    ...(on.websockets ? ['protocol websockets'] : []),
    ...[...(on.tls ? ['certfile', 'keyfile'] : []), ...security].map((name) => `${name} ${value(name)}`),
    `listener_allow_anonymous ${on.anonymous}`,
  ]
  const existing = options.filter((o) => (o.name === 'listener' || o.name === 'admin_listener') && o.origin === 'file')
  const taken = existing.some((o) => o.value.split(' ')[0] === port) ? 'Another listener has this port.' : undefined
  const { mistakes, modal } = usePaste(lines)
  const fields = { listener: 'Port', ...(on.tls && { certfile: 'Certificate file', keyfile: 'Key file' }) }
  const check = (key: keyof typeof on, label: string) => (
    <Check label={label} checked={on[key]} onChange={(to) => setOn({ ...on, [key]: to })} />
  )
  return (
    <Modal wide title="New listener" onClose={close} {...modal}>
      {check('tls', 'TLS')}
      {check('websockets', 'WebSocket')}
      {check('local', 'Only for this host')}
      {check('anonymous', 'Allow anonymous clients')}
      {Object.entries(fields).map(([name, label]) => (
        <Field
          key={name}
          label={label}
          error={mistakes?.find((m) => m.option === name)?.text ?? (name === 'listener' ? taken : undefined)}
        >
          <input
            className="mono"
            required
            value={value(name)}
            onChange={(e) => setTyped({ ...typed, [name]: e.target.value })}
          />
        </Field>
      ))}
      {mistakes
        ?.filter((m) => !((m.option ?? '') in fields))
        .map((m) => (
          <p key={m.text} className="bad">
            {m.option} {m.text}
          </p>
        ))}
      {mistakes?.length === 0 && !taken && (
        <>
          <Lines text={lines.join('\n')} what="the lines" />
          <p>
            Add them at the end of unio.conf, and restart the broker.
            {!existing.some((o) => o.name === 'listener') && ' They replace the default listener.'}
          </p>
        </>
      )}
    </Modal>
  )
}
