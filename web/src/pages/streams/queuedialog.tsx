import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { say } from '../../ui/toast'
import { CountField } from './countfield'
import { NameField } from './namefield'
import { named, useRefresh } from './queries'
import type { Queue } from './queues'
import { Removes } from './removes'
import { RetentionFields } from './retention'

type Definition = Queue['definition']
type Props = { tenant?: string; old?: Queue; taken?: readonly string[]; close: () => void }

// QueueDialog creates a queue, or changes the old one.
export function QueueDialog({ tenant, old, taken = [], close }: Props) {
  const refresh = useRefresh('queues')
  const [name, setName] = useState(old?.name ?? '')
  const [definition, setDefinition] = useState<Definition>(old?.definition ?? { filter: '' })
  const change = (to: Partial<Definition>) => setDefinition({ ...definition, ...to })
  const request = { ...named(name, tenant), body: definition }
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/queues/{name}', request),
    onSuccess: async () => {
      await refresh()
      say(`${name} is saved`)
      close()
    },
  })
  return (
    <Modal
      title={old ? `Change ${old.name}` : 'New queue'}
      action="Save"
      busy={save.isPending}
      error={save.error}
      onSubmit={() => save.mutate()}
      onClose={close}
    >
      {!old && <NameField value={name} taken={taken} onChange={setName} />}
      <Field label="Topic filter" help="Such as jobs/#">
        <input
          className="mono"
          required
          value={definition.filter}
          onChange={(e) => change({ filter: e.target.value })}
        />
      </Field>
      <div className="form">
        <RetentionFields of={definition} change={change} />
        <CountField
          label="Maximum length"
          help="A full queue refuses publishers"
          placeholder="1000000"
          value={definition.max_messages}
          onChange={(max_messages) => change({ max_messages })}
        />
        <CountField
          label="Attempts"
          help="Then a message is a dead letter"
          placeholder="10"
          value={definition.max_attempts}
          onChange={(max_attempts) => change({ max_attempts })}
        />
      </div>
      <Check
        label="Refuse members at QoS 0, which cannot confirm their messages"
        checked={definition.refuse_qos0 ?? true}
        onChange={(refuse_qos0) => change({ refuse_qos0 })}
      />
      {old && (
        <Removes about={['queue', request]} preview={() => body(api.POST('/api/v1/queues/{name}/preview', request))} />
      )}
    </Modal>
  )
}
