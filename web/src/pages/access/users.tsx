import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { NameSearch } from './namesearch'
import { placesOf } from './places'
import { RemovalEffects, sayEnded } from './removal'
import { UserDialog } from './userdialog'

export type User = Schemas['FileUser']

// Users are the users of the password files, and those that the broker stores itself.
export function Users() {
  const may = useMay('access:write')
  const client = useQueryClient()
  const [editing, setEditing] = useState<User | 'new'>()
  const [deleting, setDeleting] = useState<User>()
  const found = useQuery({ queryKey: ['users'], queryFn: () => body(api.GET('/api/v1/users')) })
  const remove = useMutation({
    mutationFn: (u: User) => body(api.DELETE('/api/v1/users', { params: { query: u } })),
    onSuccess: (ended, u) => {
      sayEnded(u.name, ended)
      void client.invalidateQueries({ queryKey: ['users'] })
      setDeleting(undefined)
    },
  })
  const places = placesOf(found.data)
  return (
    <Panel
      title="Users"
      aside={may && places.length > 0 && <Button onClick={() => setEditing('new')}>New user</Button>}
    >
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Empty title="No users">
              {places.length === 0 && (
                <p>
                  The listeners use other authentication. To have users here, set <code>password_file</code>.
                </p>
              )}
            </Empty>
          ) : (
            <NameSearch label="Search users" of={items} nameOf={(u) => u.name}>
              {(matching) => (
                <Table label="Users" head={['User', 'File', '']}>
                  {matching.map((u) => (
                    <tr key={u.file + u.name}>
                      <td className="break">{u.name}</td>
                      <td className="mono muted break">{u.file}</td>
                      <td className="acts">
                        {may && (
                          <>
                            <Button kind="quiet" onClick={() => setEditing(u)}>
                              Password
                            </Button>
                            <Button kind="quiet" onClick={() => setDeleting(u)}>
                              Delete
                            </Button>
                          </>
                        )}
                      </td>
                    </tr>
                  ))}
                </Table>
              )}
            </NameSearch>
          )
        }
      </Loaded>
      {editing && (
        <UserDialog of={editing === 'new' ? undefined : editing} all={found.data} close={() => setEditing(undefined)} />
      )}
      {deleting && (
        <Confirm
          title={`Delete ${deleting.name}?`}
          action="Delete"
          busy={remove.isPending}
          error={remove.error}
          onClose={() => setDeleting(undefined)}
          onConfirm={() => remove.mutate(deleting)}
        >
          <RemovalEffects />
        </Confirm>
      )}
    </Panel>
  )
}
