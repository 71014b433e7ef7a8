import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState, type ChangeEvent } from 'react'
import { api, body, Problem, type Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Name } from '../../ui/name'
import { mistakeOf } from '../flows/kinds'
import { named } from '../flows/queries'
import { optionsOf, pems, plain, presets, topicsOf, withField, type Options } from './presets'
import { Report } from './report'

type Props = { name?: string; old?: Schemas['BridgeDefinition']; taken?: string[]; close: () => void }

export function BridgeDialog({ name: first = '', old, taken = [], close }: Props) {
  const client = useQueryClient()
  const saved = Object.entries(old?.options ?? { bridge_store_qos0: 'true' })
  const [name, setName] = useState(first)
  const [form, setForm] = useState<Options>({
    ...Object.fromEntries(saved.filter(([o]) => withField.includes(o))),
    topic: old?.topics.join('\n') ?? '',
    more: saved
      .filter(([o]) => !withField.includes(o))
      .map((line) => line.join(' '))
      .join('\n'),
  })
  const [keep, setKeep] = useState(true)
  const withheld = keep ? (old?.withheld ?? []) : []
  const send = useMutation({
    mutationFn: async (save: boolean) => {
      const { topic = '', more = '', ...options } = form
      const request = { ...named(name), body: { options: optionsOf(more, options), topics: topicsOf(topic), withheld } }
      if (!save) {
        return body(api.POST('/api/v1/bridges/{id}/test-draft', request))
      }
      await api.PUT('/api/v1/bridges/{id}', request)
      await client.invalidateQueries({ queryKey: ['bridges'] }).then(close)
      return undefined
    },
  })
  const change = (to: Options) => {
    setForm({ ...form, ...to })
    send.reset()
  }
  const bind = (key: string) => ({
    value: form[key] ?? '',
    placeholder: withheld.includes(key) ? 'unchanged' : undefined,
    spellCheck: false,
    onChange: (e: ChangeEvent<{ value: string }>) => change({ [key]: e.target.value }),
  })
  const at = (key: string) => mistakeOf(send.error, key)
  const preset = presets[form.bridge_preset ?? ''] ?? plain
  const placed = [...withField, 'topic'].some(at)
  const general = send.error instanceof Problem && send.error.field !== 'body'
  return (
    <Modal
      wide
      title="Bridge"
      action="Save"
      busy={send.isPending}
      error={general && send.error}
      onClose={close}
      onSubmit={() => send.mutate(true)}
    >
      <div className="form">
        <Name value={name} fixed={!!old} taken={taken.includes(name) && !send.isPending} onChange={setName} />
        <Field label="Remote broker" error={at('bridge_preset')}>
          <select
            value={form.bridge_preset ?? ''}
            onChange={(e) => change({ ...presets[e.target.value]?.options, bridge_preset: e.target.value })}
          >
            {Object.entries(presets).map(([key, p]) => (
              <option key={key} value={key}>
                {p.label}
              </option>
            ))}
          </select>
        </Field>
        <div className="wide">
          <Field label="Address" error={at('address')}>
            <input className="mono" required {...bind('address')} placeholder={preset.address} />
          </Field>
        </div>
        <Field label="User name" error={at('remote_username')}>
          <input autoComplete="off" {...bind('remote_username')} />
        </Field>
        <Field label="Password" error={at('remote_password')}>
          <input type="password" autoComplete="new-password" {...bind('remote_password')} />
        </Field>
        <Field label="Client id" error={at('remote_clientid')}>
          <input {...bind('remote_clientid')} placeholder="HOST.NAME" />
        </Field>
        <Field label="MQTT version" error={at('bridge_protocol_version')}>
          <select {...bind('bridge_protocol_version')}>
            <option value="">{form.bridge_preset ? 'As the service needs' : '5.0, or else 3.1.1'}</option>
            <option value="mqttv50">5.0</option>
            <option value="mqttv311">3.1.1</option>
            <option value="mqttv31">3.1</option>
          </select>
        </Field>
        <Field label="TLS" error={at('bridge_tls_use_os_certs')}>
          <select {...bind('bridge_tls_use_os_certs')}>
            <option value="">{form.ca_pem ? 'On, with my CA' : 'Only on port 8883'}</option>
            <option value="true">On, with the system's CAs</option>
            <option value="false">{form.ca_pem ? 'On, with my CA alone' : 'Off'}</option>
          </select>
        </Field>
        <div className="wide">
          <Field
            label="Topics"
            error={at('topic')}
            help="One a line: pattern; out, in or both; optionally the highest QoS (1), then a local and a remote prefix."
          >
            <textarea rows={3} required {...bind('topic')} placeholder={preset.topics} />
          </Field>
        </div>
        <details
          className="wide"
          open={preset.certificate ?? Object.keys(pems).some((key) => at(key) ?? form[key] !== undefined)}
        >
          <summary>Certificates</summary>
          {Object.entries(pems).map(([key, label]) => (
            <Field key={key} label={`${label} (${key})`} error={at(key)}>
              <textarea rows={2} {...bind(key)} />
            </Field>
          ))}
        </details>
        <div className="wide">
          <Field
            label="More options"
            error={placed || general ? undefined : send.error?.message}
            help="Lines as in unio.conf."
          >
            <textarea rows={2} {...bind('more')} placeholder="bridge_queue_full refuse" />
          </Field>
        </div>
      </div>
      <Check
        label="Also queue QoS 0 messages while the bridge is down"
        checked={form.bridge_store_qos0 === 'true'}
        onChange={(on) => change({ bridge_store_qos0: on ? 'true' : '' })}
      />
      {at('bridge_store_qos0') && (
        <p className="bad" role="alert">
          {at('bridge_store_qos0')}
        </p>
      )}
      {old?.withheld && <Check label={`Keep ${old.withheld.join(', ')}`} checked={keep} onChange={setKeep} />}
      <div className="tools">
        <Button busy={send.isPending} onClick={(e) => e.currentTarget.form?.reportValidity() && send.mutate(false)}>
          Test
        </Button>
        {placed && <span className="bad">See the marked field.</span>}
      </div>
      {send.data && <Report of={send.data} />}
    </Modal>
  )
}
