import { useState } from 'react'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { NewRule } from './newrule'
import type { SecurityRole, Command } from './security'

export const types: Record<string, string> = {
  publishClientSend: 'publish',
  publishClientReceive: 'receive',
  subscribePattern: 'subscribe',
  subscribeLiteral: 'subscribe to exactly',
  unsubscribePattern: 'unsubscribe',
  unsubscribeLiteral: 'unsubscribe from exactly',
}

export function RoleRules({ of: r, may, run }: { of: SecurityRole; may: boolean; run: (c: Command) => void }) {
  const [adding, setAdding] = useState(false)
  const [deleting, setDeleting] = useState(false)
  return (
    <Panel
      title={r.rolename}
      aside={
        may && (
          <span>
            <Button kind="quiet" onClick={() => setAdding(true)}>
              New rule
            </Button>
            <Button kind="quiet" onClick={() => setDeleting(true)}>
              Delete
            </Button>
          </span>
        )
      }
    >
      {(r.acls ?? []).length > 0 && (
        <Table label={`Rules of ${r.rolename}`} head={['', 'Action', 'Topic filter', 'Priority', '']}>
          {r.acls?.map((a) => (
            <tr key={a.acltype + a.topic}>
              <td className={a.allow ? 'muted' : 'bad'}>{a.allow ? 'allow' : 'deny'}</td>
              <td>{types[a.acltype] ?? a.acltype}</td>
              <td className="mono break">{a.topic}</td>
              <td className="muted">{a.priority ?? 0}</td>
              <td className="acts">
                {may && (
                  <Button
                    kind="quiet"
                    onClick={() =>
                      run({ command: 'removeRoleACL', rolename: r.rolename, acltype: a.acltype, topic: a.topic })
                    }
                  >
                    Remove
                  </Button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {adding && <NewRule role={r.rolename} close={() => setAdding(false)} />}
      {deleting && (
        <Confirm
          title={`Delete the role ${r.rolename}?`}
          action="Delete"
          onClose={() => setDeleting(false)}
          onConfirm={() => {
            run({ command: 'deleteRole', rolename: r.rolename })
            setDeleting(false)
          }}
        >
          <p>Its clients and groups lose the permissions it grants.</p>
        </Confirm>
      )}
    </Panel>
  )
}
