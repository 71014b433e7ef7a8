import { useState } from 'react'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { useCommand } from './security'

// SecurityClientDialog creates a client, or gives one a new password.
export function SecurityClientDialog({ name, close }: { name?: string; close: () => void }) {
  const [username, setUsername] = useState(name ?? '')
  const [password, setPassword] = useState('')
  const command = useCommand(close)
  return (
    <Modal
      title={name ? `New password for ${name}` : 'New client'}
      action={name ? 'Save' : 'Create'}
      busy={command.isPending}
      error={command.error}
      onClose={close}
      onSubmit={() => command.mutate([{ command: name ? 'setClientPassword' : 'createClient', username, password }])}
    >
      {!name && (
        <Field label="Username">
          <input required value={username} onChange={(e) => setUsername(e.target.value)} />
        </Field>
      )}
      <Field label="Password">
        <input
          type="password"
          autoComplete="new-password"
          required
          value={password}
          onChange={(e) => setPassword(e.target.value)}
        />
      </Field>
    </Modal>
  )
}
