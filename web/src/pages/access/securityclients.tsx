import { useState } from 'react'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { State } from '../../ui/state'
import { Confirm } from '../../ui/confirm'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { Members } from './members'
import { NameSearch } from './namesearch'
import { Off } from './off'
import { useRun, useSecurity } from './security'
import { SecurityClientDialog } from './securityclientdialog'
import { RemovalEffects } from './removal'

// SecurityClients are the clients of dynamic security, with their roles and groups.
export function SecurityClients() {
  const may = useMay('access:write')
  const found = useSecurity('clients')
  const roles = useSecurity('roles')
  const groups = useSecurity('groups')
  const run = useRun()
  const [editing, setEditing] = useState<string>()
  const [deleting, setDeleting] = useState<string>()
  if (found.off) {
    return <Off />
  }
  return (
    <Panel title="Dynamic clients" aside={may && <Button onClick={() => setEditing('')}>New client</Button>}>
      <Loaded of={found}>
        {(all) =>
          all.length === 0 ? (
            <Empty title="No clients" />
          ) : (
            <NameSearch label="Search dynamic clients" of={all} nameOf={(c) => c.username}>
              {(matching) => (
                <Table label="Dynamic clients" head={['Username', 'Roles', 'Groups', '']}>
                  {matching.map(({ username, disabled, ...c }) => (
                    <tr key={username}>
                      <td className="break">
                        <State kind={disabled ? 'off' : 'on'}>
                          {username}
                          {disabled && ' (disabled)'}
                        </State>
                      </td>
                      <td>
                        <Members
                          what="role"
                          may={may}
                          have={(c.roles ?? []).map((r) => r.rolename)}
                          others={(roles.data ?? []).map((r) => r.rolename)}
                          add={(rolename) => run({ command: 'addClientRole', username, rolename })}
                          remove={(rolename) => run({ command: 'removeClientRole', username, rolename })}
                        />
                      </td>
                      <td>
                        <Members
                          what="group"
                          may={may}
                          have={(c.groups ?? []).map((g) => g.groupname)}
                          others={(groups.data ?? []).map((g) => g.groupname)}
                          add={(groupname) => run({ command: 'addGroupClient', username, groupname })}
                          remove={(groupname) => run({ command: 'removeGroupClient', username, groupname })}
                        />
                      </td>
                      <td className="acts">
                        {may && (
                          <>
                            <Button kind="quiet" onClick={() => setEditing(username)}>
                              Password
                            </Button>
                            <Button
                              kind="quiet"
                              onClick={() => run({ command: disabled ? 'enableClient' : 'disableClient', username })}
                            >
                              {disabled ? 'Enable' : 'Disable'}
                            </Button>
                            <Button kind="quiet" onClick={() => setDeleting(username)}>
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
      {editing !== undefined && <SecurityClientDialog name={editing} close={() => setEditing(undefined)} />}
      {deleting !== undefined && (
        <Confirm
          title={`Delete ${deleting}?`}
          action="Delete"
          onClose={() => setDeleting(undefined)}
          onConfirm={() => {
            run({ command: 'deleteClient', username: deleting })
            setDeleting(undefined)
          }}
        >
          <RemovalEffects />
        </Confirm>
      )}
    </Panel>
  )
}
