import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useTenant } from '../../app/session'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { say } from '../../ui/toast'
import { CountField } from './countfield'
import { NameField } from './namefield'
import { named, useRefresh, type Stream } from './queries'
import { Removes } from './removes'
import { RetentionFields } from './retention'

type Definition = Stream['definition']
type Props = { tenant?: string; old?: Stream; taken?: readonly string[]; close: () => void }

// StreamDialog creates a stream, or changes the old one.
export function StreamDialog({ tenant, old, taken = [], close }: Props) {
  const own = useTenant()
  const refresh = useRefresh('streams')
  const [name, setName] = useState(old?.name ?? '')
  const [definition, setDefinition] = useState<Definition>(
    old?.definition ?? { filters: [], max_age: '7d', store_full: 'drop' },
  )
  const change = (to: Partial<Definition>) => setDefinition({ ...definition, ...to })
  const filters = definition.filters.filter(Boolean)
  const request = {
    ...named(name, tenant),
    body: { ...definition, filters, max_topics: definition.keep ? definition.max_topics : undefined },
  }
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/streams/{name}', request),
    onSuccess: async () => {
      await refresh()
      say(`${name} is saved`)
      close()
    },
  })
  return (
    <Modal
      title={old ? `Change ${old.name}` : 'New stream'}
      action="Save"
      wide
      busy={save.isPending}
      error={save.error}
      onSubmit={() => save.mutate()}
      onClose={close}
    >
      {!old && <NameField value={name} taken={taken} onChange={setName} />}
      <Field label="Topic filters" help="One on each line, such as plant/#">
        <textarea
          required
          rows={2}
          value={definition.filters.join('\n')}
          onChange={(e) => change({ filters: e.target.value.split('\n') })}
        />
      </Field>
      <div className="form">
        <RetentionFields of={definition} change={change} />
        <CountField
          label="Messages per topic"
          help="This makes it a history"
          placeholder="no limit"
          value={definition.keep}
          onChange={(keep) => change({ keep })}
        />
        <CountField
          label="Maximum topics"
          help="Only for a history"
          placeholder="10000"
          disabled={!definition.keep}
          value={definition.max_topics}
          onChange={(max_topics) => change({ max_topics })}
        />
        <CountField
          label="Partitions"
          help="Cannot be changed later"
          placeholder="1"
          disabled={old !== undefined}
          value={definition.partitions}
          onChange={(partitions) => change({ partitions })}
        />
        {!own && !tenant && (
          <Field label="When the disk is full">
            <select value={definition.store_full ?? 'refuse'} onChange={(e) => change({ store_full: e.target.value })}>
              <option value="drop">Drop messages</option>
              <option value="refuse">Refuse publishers</option>
            </select>
          </Field>
        )}
      </div>
      {old && (
        <Removes
          about={['stream', request]}
          preview={() => body(api.POST('/api/v1/streams/{name}/preview', request))}
        />
      )}
    </Modal>
  )
}
