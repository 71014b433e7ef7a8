import { useState } from 'react'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { type Command, useCommand } from './security'

// Named asks for the name of a new group or role.
export function Named({ title, make, close }: { title: string; make: (name: string) => Command; close: () => void }) {
  const [name, setName] = useState('')
  const command = useCommand(close)
  return (
    <Modal
      title={title}
      action="Create"
      busy={command.isPending}
      error={command.error}
      onClose={close}
      onSubmit={() => command.mutate([make(name)])}
    >
      <Field label="Name">
        <input required value={name} onChange={(e) => setName(e.target.value)} />
      </Field>
    </Modal>
  )
}
