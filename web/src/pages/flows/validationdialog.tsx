import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, type Schemas } from '../../api/client'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Name } from '../../ui/name'
import { useDefinitions, useRefresh } from './definitions'
import { mistakeOf } from './kinds'
import { named } from './queries'

type Definition = Schemas['FlowValidationDefinition']
type Props = { name: string; old?: Definition; taken: string[]; close: () => void }

const outcomes: Record<NonNullable<Definition['on_failure']>, string> = {
  reject: 'Reject the message',
  drop: 'Acknowledge and drop it',
  disconnect: 'Disconnect the client',
  redirect: 'Redirect it',
  tag: 'Tag it and pass it on',
}

export function ValidationDialog({ name: first, old, taken, close }: Props) {
  const refresh = useRefresh()
  const schemas = useDefinitions()?.names
  const [name, setName] = useState(first)
  const [d, set] = useState<Definition>(old ?? { sql: 'SELECT * FROM "sensors/#"' })
  const save = useMutation({
    mutationFn: () =>
      api
        .PUT('/api/v1/validations/{id}', { ...named(name), body: d })
        .then(close)
        .then(refresh),
  })
  const at = (key: string) => mistakeOf(save.error, key)
  return (
    <Modal
      wide
      title="Validation"
      action="Save"
      busy={save.isPending}
      onClose={close}
      onSubmit={() => save.mutate()}
      error={!['sql', 'schema', 'redirect_prefix'].some(at) && save.error}
    >
      <div className="form">
        <Name value={name} fixed={!!old} taken={taken.includes(name)} onChange={setName} />
        <Field label="Schema" error={at('schema')}>
          <select value={d.schema ?? ''} onChange={(e) => set({ ...d, schema: e.target.value })}>
            <option value="">none</option>
            {schemas?.map((s) => (
              <option key={s}>{s}</option>
            ))}
          </select>
        </Field>
        <Field label="On failure">
          <select
            value={d.on_failure ?? 'reject'}
            onChange={(e) =>
              set({ ...d, on_failure: e.target.value as Definition['on_failure'], redirect_prefix: undefined })
            }
          >
            {Object.entries(outcomes).map(([key, label]) => (
              <option key={key} value={key}>
                {label}
              </option>
            ))}
          </select>
        </Field>
        {d.on_failure === 'redirect' && (
          <Field label="Topic prefix" error={at('redirect_prefix')}>
            <input
              placeholder="$invalid/"
              value={d.redirect_prefix ?? ''}
              onChange={(e) => set({ ...d, redirect_prefix: e.target.value })}
            />
          </Field>
        )}
      </div>
      <Field
        label="Statement"
        error={at('sql')}
        help="FROM selects the messages. A valid one fits the schema and the WHERE condition."
      >
        <textarea
          rows={4}
          required
          spellCheck={false}
          value={d.sql}
          onChange={(e) => set({ ...d, sql: e.target.value })}
        />
      </Field>
      <Check
        label="Replace the payload by the result of SELECT"
        checked={!!d.transform}
        onChange={(transform) => set({ ...d, transform })}
      />
    </Modal>
  )
}
