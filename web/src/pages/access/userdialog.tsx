import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, Problem, type Schemas } from '../../api/client'
import { plural } from '../../format/number'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { useLearning } from './learning'
import { placesOf } from './places'
import type { User } from './users'

type Props = { of?: User; suggested?: string; all?: Schemas['FileUsers']; close: () => void }

export function UserDialog({ of: old, suggested = '', all, close }: Props) {
  const files = placesOf(all)
  const client = useQueryClient()
  const [name, setName] = useState(old?.name ?? suggested)
  const [password, setPassword] = useState('')
  const [file, setFile] = useState(old?.file ?? files[0] ?? '')
  const put = (to: string) => api.PUT('/api/v1/users', { body: { file: to, name, password } })
  const save = useMutation({
    mutationFn: () =>
      put(file).catch((e: unknown) => {
        if (!old && all?.console && Problem.is(e, 'not_writable')) {
          return put(all.console)
        }
        throw e
      }),
    onSuccess: () => {
      void client.invalidateQueries({ queryKey: ['users'] })
      close()
    },
  })
  const wrongName =
    !old && save.error instanceof Problem && save.error.field === 'body.name' ? save.error.message : undefined
  const exists = all?.items.some((u) => u.name === name && u.file === file)
  const isFirst = all?.files.length === 0 && all.items.length === 0
  const lockedOut = useLearning().data?.missing_logins.filter((m) => !m.anonymous && m.name !== name) ?? []
  return (
    <Modal
      title={old ? `New password for ${old.name}` : 'New user'}
      action={old ? 'Save' : 'Create'}
      busy={save.isPending}
      error={!wrongName && save.error}
      onClose={close}
      onSubmit={() => save.mutate()}
    >
      {!old && (
        <Field label="Username" error={wrongName} help={exists && 'This user exists, and gets a new password.'}>
          <input required value={name} onChange={(e) => setName(e.target.value)} />
        </Field>
      )}
      {!old && files.length > 1 && (
        <Field label="Stored in">
          <select value={file} onChange={(e) => setFile(e.target.value)}>
            {files.map((f) => (
              <option key={f}>{f}</option>
            ))}
          </select>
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
      {isFirst && (
        <p className="warn">
          With the first user, the broker checks all user names, and disconnects clients with other ones. Clients
          without a name can connect as long as <code>allow_anonymous</code> is true.
        </p>
      )}
      {isFirst && lockedOut.length > 0 && (
        <p className="bad">
          Devices use {plural(lockedOut.length, 'other username')}, such as {lockedOut[0]?.name}, and would be locked
          out. Under Rules, Logins, you can create all of these users at once.
        </p>
      )}
    </Modal>
  )
}
