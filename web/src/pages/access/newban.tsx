import { useQueryClient, useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'

type Kind = 'client' | 'user' | 'address'

export function NewBan({ close }: { close: () => void }) {
  const client = useQueryClient()
  const [kind, setKind] = useState<Kind>('client')
  const [name, setName] = useState('')
  const [why, setWhy] = useState('')
  const [hours, setHours] = useState('1')
  const ban = useMutation({
    mutationFn: () =>
      api.POST('/api/v1/bans', {
        body: {
          [kind]: name,
          why: why || undefined,
          until: hours ? new Date(Date.now() + 3600000 * Number(hours)).toISOString() : undefined,
        },
      }),
    onSuccess: () => {
      void client.invalidateQueries({ queryKey: ['bans'] })
      close()
    },
  })
  return (
    <Modal
      title="New ban"
      action="Ban"
      busy={ban.isPending}
      error={ban.error}
      onClose={close}
      onSubmit={() => ban.mutate()}
    >
      <div className="form">
        <Field label="Ban by">
          <select value={kind} onChange={(e) => setKind(e.target.value as Kind)}>
            <option value="client">Client id</option>
            <option value="user">User</option>
            <option value="address">Address or network</option>
          </select>
        </Field>
        <Field label="Value">
          <input
            required
            value={name}
            placeholder={kind === 'address' ? '10.1.0.0/16' : ''}
            onChange={(e) => setName(e.target.value)}
          />
        </Field>
        <Field label="Duration">
          <select value={hours} onChange={(e) => setHours(e.target.value)}>
            <option value="1">1 hour</option>
            <option value="24">1 day</option>
            <option value="">Until lifted</option>
          </select>
        </Field>
        <Field label="Reason">
          <input value={why} onChange={(e) => setWhy(e.target.value)} />
        </Field>
      </div>
    </Modal>
  )
}
