import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { useTenant } from '../../app/session'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { say } from '../../ui/toast'
import { NameField } from './namefield'
import { named, useRefresh, type Stream } from './queries'

type Definition = Stream['definition']
type Props = { tenant?: string; old?: Stream; taken?: readonly string[]; close: () => void }

// StreamDialog creates a stream, or changes the old one.
export function StreamDialog({ tenant, old, taken = [], close }: Props) {
  const own = useTenant()
  const refresh = useRefresh('streams')
  const [name, setName] = useState(old?.name ?? '')
  const [definition, setDefinition] = useState<Definition>(old?.definition ?? { filters: [], max_age: '7d', store_full: 'drop' })
  const change = (to: Partial<Definition>) => setDefinition({ ...definition, ...to })
  const save = useMutation({
    mutationFn: () => {
      const filters = definition.filters.filter(Boolean)
      const body = { ...definition, filters, max_topics: definition.keep ? definition.max_topics : undefined }
      return api.PUT('/api/v1/streams/{name}', { ...named(name, tenant), body })
    },
    onSuccess: async () => {
      await refresh()
      say(`${name} is saved`)
      close()
    },
  })
  const text = (key: 'max_age' | 'max_bytes', placeholder: string) => (
    <input value={definition[key] ?? ''} placeholder={placeholder} onChange={(e) => change({ [key]: e.target.value.trim() || undefined })} />
  )
  const number = (key: 'keep' | 'max_topics' | 'partitions', placeholder: string, disabled = false) => (
    <input
      type="number" min={1} value={definition[key] ?? ''} placeholder={placeholder} disabled={disabled}
      onChange={(e) => change({ [key]: e.target.valueAsNumber || undefined })}
    />
  )
  return (
    <Modal
      title={old ? `Change ${old.name}` : 'New stream'} action="Save" wide busy={save.isPending} error={save.error}
      onSubmit={() => save.mutate()} onClose={close}
    >
      {!old && <NameField value={name} taken={taken} onChange={setName} />}
      <Field label="Topic filters" help="One on each line, such as plant/#">
        <textarea required rows={2} value={definition.filters.join('\n')} onChange={(e) => change({ filters: e.target.value.split('\n') })} />
      </Field>
      <div className="form">
        <Field label="Maximum age" help="Such as 12h or 7d">{text('max_age', 'no limit')}</Field>
        <Field label="Maximum size" help="Such as 100M or 2G">{text('max_bytes', '1G')}</Field>
        <Field label="Messages per topic" help="With a number, the stream is a history">{number('keep', 'no limit')}</Field>
        <Field label="Maximum topics" help="Only for a history">{number('max_topics', '10000', !definition.keep)}</Field>
        <Field label="Partitions" help="Cannot be changed later">{number('partitions', '1', old !== undefined)}</Field>
        {!own && !tenant && (
          <Field label="When the disk is full">
            <select value={definition.store_full ?? 'refuse'} onChange={(e) => change({ store_full: e.target.value })}>
              <option value="drop">Miss messages, and count them</option>
              <option value="refuse">Refuse the publishers</option>
            </select>
          </Field>
        )}
      </div>
      {old && <p className="faint">The stream keeps its messages, except those beyond the new limits.</p>}
    </Modal>
  )
}
