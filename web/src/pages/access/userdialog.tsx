import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import type { User } from './users'

type Props = { of?: User; suggested?: string; files: readonly string[]; close: () => void }

export function UserDialog({ of: old, suggested = '', files, close }: Props) {
  const client = useQueryClient()
  const [name, setName] = useState(old?.name ?? suggested)
  const [password, setPassword] = useState('')
  const [file, setFile] = useState(old?.file ?? files[0] ?? '')
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/users', { body: { file, name, password } }),
    onSuccess: () => {
      void client.invalidateQueries({ queryKey: ['users'] })
      close()
    },
  })
  return (
    <Modal
      title={old ? `New password for ${old.name}` : 'New user'} action={old ? 'Save' : 'Create'} busy={save.isPending}
      error={save.error} onClose={close} onSubmit={() => save.mutate()}
    >
      {!old && <Field label="Username"><input required value={name} onChange={(e) => setName(e.target.value)} /></Field>}
      {!old && files.length > 1 && (
        <Field label="File">
          <select value={file} onChange={(e) => setFile(e.target.value)}>{files.map((f) => <option key={f}>{f}</option>)}</select>
        </Field>
      )}
      <Field label="Password">
        <input type="password" autoComplete="new-password" required value={password} onChange={(e) => setPassword(e.target.value)} />
      </Field>
    </Modal>
  )
}
