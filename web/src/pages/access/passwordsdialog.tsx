import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { plural } from '../../format/number'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'

// doubtOf returns why a password might lock out a device, or nothing if it is the one that the devices send.
function doubtOf(check?: Schemas['LoginCheck']): string | undefined {
  if (!check) {
    return 'Without a password, the devices with this username are refused.'
  }
  if (check.different > 0) {
    return `${plural(check.different, 'device sends', 'devices send')} another password, or none.`
  }
  if (check.same === 0) {
    return 'It cannot be compared yet. Restart one of these devices, or disconnect it under Clients, and try again.'
  }
  return undefined
}

// PasswordsDialog creates the users for all names that nobody checks, in one change.
export function PasswordsDialog({ names: current, close }: { names: string[]; close: () => void }) {
  const client = useQueryClient()
  const [names] = useState(current) // The fields stay while the list behind the dialog changes.
  const [passwords, setPasswords] = useState(new Map<string, string>())
  const [doubts, setDoubts] = useState(new Map<string, string | undefined>())
  const [force, setForce] = useState(false)
  const create = useMutation({
    mutationFn: async () => {
      const users = names.map((name) => ({ name, password: passwords.get(name) ?? '' })).filter((u) => u.password)
      const checks =
        users.length > 0 ? (await body(api.POST('/api/v1/rules/logins/check', { body: { users } }))).items : []
      const found = new Map(names.map((name) => [name, doubtOf(checks.find((c) => c.name === name))]))
      setDoubts(found)
      if (users.length > 0 && (force || ![...found.values()].some(Boolean))) {
        await api.POST('/api/v1/rules/logins', { body: { users, force } })
        await Promise.all([
          client.invalidateQueries({ queryKey: ['users'] }),
          client.invalidateQueries({ queryKey: ['learned'] }),
        ])
        close()
      }
    },
  })
  return (
    <Modal
      title="Passwords that devices already send"
      action="Create users"
      busy={create.isPending}
      error={create.error}
      onClose={close}
      onSubmit={() => create.mutate()}
    >
      <p>
        Each password is compared with the one that the devices sent when they last connected. Then all users are
        created at once, and their devices are disconnected once, to log in. From then on, unknown usernames are
        refused. Anonymous clients stay.
      </p>
      {names.map((name) => (
        <Field key={name} label={`Password of ${name}`} error={doubts.get(name)}>
          <input
            type="password"
            autoComplete="off"
            value={passwords.get(name) ?? ''}
            onChange={(e) => setPasswords(new Map(passwords).set(name, e.target.value))}
          />
        </Field>
      ))}
      {[...doubts.values()].some(Boolean) && (
        <Check label="Create them anyway, even if that locks out devices" checked={force} onChange={setForce} />
      )}
    </Modal>
  )
}
