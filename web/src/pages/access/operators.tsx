import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMe } from '../../app/session'
import { dayOf } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Table } from '../../ui/table'
import { OperatorDialog } from './operatordialog'

// Operators are those who may use this console and the API.
export function Operators() {
  const me = useMe()
  const client = useQueryClient()
  const [editing, setEditing] = useState<Schemas['Account'] | 'new'>()
  const [deleting, setDeleting] = useState<string>()
  const found = useQuery({ queryKey: ['accounts'], queryFn: () => body(api.GET('/api/v1/accounts')) })
  const remove = useMutation({
    mutationFn: (name: string) => api.DELETE('/api/v1/accounts', { params: { query: { name } } }),
    onSuccess: () => {
      void client.invalidateQueries({ queryKey: ['accounts'] })
      setDeleting(undefined)
    },
  })
  return (
    <Panel title="Operators" aside={<Button onClick={() => setEditing('new')}>New operator</Button>}>
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Operators" head={['Name', 'Role', 'Created', '']}>
            {items.map((a) => (
              <tr key={a.name}>
                <td className="break">
                  {a.name}
                  {a.name === me.name && <span className="faint"> you</span>}
                </td>
                <td>
                  {a.role}
                  {a.tenant && <span className="muted"> of {a.tenant}</span>}
                </td>
                <td className="muted">{dayOf(a.created)}</td>
                <td className="acts">
                  <Button kind="quiet" onClick={() => setEditing(a)}>
                    Edit
                  </Button>
                  <Button kind="quiet" disabled={a.name === me.name} onClick={() => setDeleting(a.name)}>
                    Delete
                  </Button>
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
      {editing && <OperatorDialog of={editing === 'new' ? undefined : editing} close={() => setEditing(undefined)} />}
      {deleting !== undefined && (
        <Confirm
          title={`Delete ${deleting}?`}
          action="Delete"
          busy={remove.isPending}
          error={remove.error}
          onClose={() => setDeleting(undefined)}
          onConfirm={() => remove.mutate(deleting)}
        >
          <p>This also ends the operator's sessions and revokes their API keys.</p>
        </Confirm>
      )}
    </Panel>
  )
}
