import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { type Schemas, api } from '../../api/client'
import { useTenant } from '../../app/session'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { TenantField } from './tenantfield'

type Role = Schemas['Account']['role']
const roles: Record<Role, string> = {
  viewer: 'viewer: read-only, without payloads',
  operator: 'operator: also manages clients and messages',
  admin: 'admin: also manages settings, access and operators',
}

// OperatorDialog makes an operator, or changes the role or the password of one.
export function OperatorDialog({ of: old, close }: { of?: Schemas['Account']; close: () => void }) {
  const client = useQueryClient()
  const [name, setName] = useState(old?.name ?? '')
  const [password, setPassword] = useState('')
  const [role, setRole] = useState<Role>(old?.role ?? 'viewer')
  const own = useTenant()
  const [tenant, setTenant] = useState('')
  const save = useMutation({
    mutationFn: () =>
      old
        ? api.PATCH('/api/v1/accounts', {
            params: { query: { name } },
            body: { role, password: password || undefined },
          })
        : api.POST('/api/v1/accounts', { body: { name, password, role, tenant: tenant || undefined } }),
    onSuccess: () => {
      void client.invalidateQueries({ queryKey: ['accounts'] })
      close()
    },
  })
  return (
    <Modal
      title={old ? `Edit ${old.name}` : 'New operator'}
      action={old ? 'Save' : 'Create'}
      busy={save.isPending}
      error={save.error}
      onClose={close}
      onSubmit={() => save.mutate()}
    >
      {!old && (
        <Field label="Name" help={own && `It must end with @${own}.`}>
          <input required value={name} onChange={(e) => setName(e.target.value)} />
        </Field>
      )}
      {!old && <TenantField value={tenant} onChange={setTenant} />}
      <Field label="Role">
        <select value={role} onChange={(e) => setRole(e.target.value as Role)}>
          {Object.entries(roles).map(([r, text]) => (
            <option key={r} value={r}>
              {text}
            </option>
          ))}
        </select>
      </Field>
      <Field label="Password" help={old ? 'Leave empty to keep the current password.' : 'At least 8 characters'}>
        <input
          type="password"
          autoComplete="new-password"
          required={!old}
          minLength={8}
          value={password}
          onChange={(e) => setPassword(e.target.value)}
        />
      </Field>
    </Modal>
  )
}
