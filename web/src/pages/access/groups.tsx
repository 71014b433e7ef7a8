import { useState } from 'react'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { Members } from './members'
import { Off } from './off'
import { useRun, useSecurity } from './security'
import { Named } from './named'

export function Groups() {
  const may = useMay('access:write')
  const found = useSecurity('groups')
  const roles = useSecurity('roles')
  const clients = useSecurity('clients')
  const run = useRun()
  const [making, setMaking] = useState(false)
  if (found.off) {
    return <Off />
  }
  return (
    <Panel title="Groups" aside={may && <Button onClick={() => setMaking(true)}>New group</Button>}>
      <Loaded of={found}>
        {(all) =>
          all.length === 0 ? (
            <Empty title="No groups">A group grants its roles to all its clients.</Empty>
          ) : (
            <Table label="Groups" head={['Group', 'Roles', 'Clients', '']}>
              {all.map(({ groupname, ...g }) => (
                <tr key={groupname}>
                  <td className="break">{groupname}</td>
                  <td>
                    <Members
                      what="role"
                      may={may}
                      have={(g.roles ?? []).map((r) => r.rolename)}
                      others={(roles.data ?? []).map((r) => r.rolename)}
                      add={(rolename) => run({ command: 'addGroupRole', groupname, rolename })}
                      remove={(rolename) => run({ command: 'removeGroupRole', groupname, rolename })}
                    />
                  </td>
                  <td>
                    <Members
                      what="client"
                      may={may}
                      have={(g.clients ?? []).map((c) => c.username)}
                      others={(clients.data ?? []).map((c) => c.username)}
                      add={(username) => run({ command: 'addGroupClient', groupname, username })}
                      remove={(username) => run({ command: 'removeGroupClient', groupname, username })}
                    />
                  </td>
                  <td className="acts">
                    {may && (
                      <Button kind="quiet" onClick={() => run({ command: 'deleteGroup', groupname })}>
                        Delete
                      </Button>
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
      {making && (
        <Named
          title="New group"
          make={(groupname) => ({ command: 'createGroup', groupname })}
          close={() => setMaking(false)}
        />
      )}
    </Panel>
  )
}
