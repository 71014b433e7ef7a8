import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, type Schemas } from '../../api/client'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Name } from '../../ui/name'
import { useRefresh } from './definitions'
import { mistakeOf } from './kinds'
import { named } from './queries'

type Definition = Schemas['FlowSchemaDefinition']
type Props = { name: string; old?: Definition; taken: string[]; close: () => void }

const examples: Record<Definition['type'], string> = {
  json: '{"type": "object", "required": ["temp"],\n "properties": {"temp": {"type": "number"}}}',
  protobuf: 'syntax = "proto3";\nmessage Reading { double temp = 1; }',
  avro: '{"type": "record", "name": "Reading",\n "fields": [{"name": "temp", "type": "double"}]}',
}

export function SchemaDialog({ name: first, old, taken, close }: Props) {
  const refresh = useRefresh()
  const [name, setName] = useState(first)
  const [d, set] = useState<Definition>(old ?? { type: 'json', text: '' })
  const save = useMutation({
    mutationFn: () =>
      api
        .PUT('/api/v1/schemas/{id}', { ...named(name), body: d })
        .then(close)
        .then(refresh),
  })
  const wrong = mistakeOf(save.error, 'text')
  return (
    <Modal
      wide
      title="Schema"
      action="Save"
      busy={save.isPending}
      error={!wrong && save.error}
      onClose={close}
      onSubmit={() => save.mutate()}
    >
      <div className="form">
        <Name value={name} fixed={!!old} taken={taken.includes(name)} onChange={setName} />
        <Field label="Type">
          <select value={d.type} onChange={(e) => set({ text: d.text, type: e.target.value as Definition['type'] })}>
            <option value="json">JSON Schema</option>
            <option value="protobuf">Protobuf</option>
            <option value="avro">Avro</option>
          </select>
        </Field>
        {d.type === 'protobuf' && (
          <Field label="Message">
            <input
              placeholder="the first one"
              value={d.message ?? ''}
              onChange={(e) => set({ ...d, message: e.target.value })}
            />
          </Field>
        )}
      </div>
      <Field label="Definition" error={wrong}>
        <textarea
          rows={10}
          required
          spellCheck={false}
          placeholder={examples[d.type]}
          value={d.text}
          onChange={(e) => set({ ...d, text: e.target.value })}
        />
      </Field>
    </Modal>
  )
}
