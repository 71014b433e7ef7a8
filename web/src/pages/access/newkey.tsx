import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { body, api } from '../../api/client'
import { useMe } from '../../app/session'
import { Field } from '../../ui/field'
import { Check } from '../../ui/check'
import { Copy } from '../../ui/copy'
import { Modal } from '../../ui/modal'
import { TenantField } from './tenantfield'

export function NewKey({ close }: { close: () => void }) {
  const me = useMe()
  const client = useQueryClient()
  const possible = me.scopes.filter((s) => s !== 'accounts')
  const [name, setName] = useState('')
  const [tenant, setTenant] = useState('')
  const [days, setDays] = useState('90')
  const [scopes, setScopes] = useState<readonly string[]>(['clients:read'])
  const create = useMutation({
    mutationFn: () =>
      body(
        api.POST('/api/v1/keys', {
          body: {
            name,
            scopes: [...scopes],
            tenant: tenant || undefined,
            expires: days ? new Date(Date.now() + 86400000 * Number(days)).toISOString() : undefined,
          },
        }),
      ),
    onSuccess: () => client.invalidateQueries({ queryKey: ['keys'] }),
  })
  if (create.data) {
    const secret = create.data.secret ?? ''
    return (
      <Modal title={`API key ${name}`} action="Done" closes onSubmit={close} onClose={close}>
        <p>Copy the key now. It cannot be shown again.</p>
        <div className="payload">
          <pre tabIndex={0}>{secret}</pre>
        </div>
        <div>
          <Copy text={secret} what="the key" />
        </div>
      </Modal>
    )
  }
  return (
    <Modal
      title="New key"
      action="Create"
      busy={create.isPending}
      error={create.error}
      onClose={close}
      onSubmit={() => create.mutate()}
    >
      <Field label="Name" help="What the key is for">
        <input required value={name} placeholder="prometheus" onChange={(e) => setName(e.target.value)} />
      </Field>
      <TenantField value={tenant} onChange={setTenant} />
      <fieldset className="form">
        <legend className="muted">Scopes</legend>
        {possible.map((s) => (
          <Check
            key={s}
            label={s}
            checked={scopes.includes(s)}
            onChange={(on) => setScopes(on ? [...scopes, s] : scopes.filter((o) => o !== s))}
          />
        ))}
      </fieldset>
      <Field label="Expires after">
        <select value={days} onChange={(e) => setDays(e.target.value)}>
          <option value="30">30 days</option>
          <option value="90">90 days</option>
          <option value="365">1 year</option>
          <option value="">Never</option>
        </select>
      </Field>
    </Modal>
  )
}
