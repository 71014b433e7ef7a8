import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { RemovalEffects, sayEnded } from '../access/removal'
import { Names } from './names'

type Form = { act: 'add' | 'change' | 'delete'; user: string; password: string }

// TenantUsers are those with which the MQTT clients of a tenant log in.
export function TenantUsers({ name }: { name: string }) {
  const may = useMay('access:write')
  const client = useQueryClient()
  const key = ['tenants', 'users', name]
  const [form, setForm] = useState<Form>()
  const close = () => setForm(undefined)
  const run = useMutation({
    mutationFn: async ({ act, user, password }: Form) => {
      const params = { path: { name, user } }
      if (act === 'delete') {
        sayEnded(user, await body(api.DELETE('/api/v1/tenants/{name}/users/{user}', { params })))
      } else {
        await api.PUT('/api/v1/tenants/{name}/users/{user}', { params, body: { password } })
      }
    },
    onSuccess: () => client.invalidateQueries({ queryKey: key }).then(close),
  })
  const open = (act: Form['act'], user: string) => () => {
    run.reset()
    setForm({ act, user, password: '' })
  }
  const row = (u: { name: string }) => (
    <tr key={u.name}>
      <td className="break">{u.name}</td>
      <td className="acts">
        {may && (
          <Button kind="quiet" onClick={open('change', u.name)}>
            Set password
          </Button>
        )}
        {may && (
          <Button kind="quiet" onClick={open('delete', u.name)}>
            Delete
          </Button>
        )}
      </td>
    </tr>
  )
  const state = { busy: run.isPending, error: run.error, onClose: close }
  return (
    <>
      <Names
        name={key}
        label="Users"
        head={['Name', '']}
        row={row}
        help="The tenant's MQTT clients log in with these users."
        load={(query) => body(api.GET('/api/v1/tenants/{name}/users', { params: { path: { name }, query } }))}
        add={
          may && (
            <Button kind="main" className="right" onClick={open('add', '')}>
              New user
            </Button>
          )
        }
      />
      {form?.act === 'delete' && (
        <Confirm title={`Delete ${form.user}?`} action="Delete" onConfirm={() => run.mutate(form)} {...state}>
          <RemovalEffects />
        </Confirm>
      )}
      {form && form.act !== 'delete' && (
        <Modal
          title={form.act === 'add' ? 'New user' : `Set the password of ${form.user}`}
          action="Save"
          onSubmit={() => run.mutate(form)}
          {...state}
        >
          {form.act === 'add' && (
            <Field label="Name" help="Without the tenant. A user who has this name gets the new password.">
              <input required value={form.user} onChange={(e) => setForm({ ...form, user: e.target.value })} />
            </Field>
          )}
          <Field label="Password">
            <input
              type="password"
              autoComplete="new-password"
              required
              value={form.password}
              onChange={(e) => setForm({ ...form, password: e.target.value })}
            />
          </Field>
        </Modal>
      )}
    </>
  )
}
