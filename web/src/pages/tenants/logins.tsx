import type { Schemas } from '../../api/client'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'

type Login = Schemas['TenantLogin']

function transportOf(login: Login): string {
  const protocol = login.protocol === 'websockets' ? 'MQTT over WebSocket' : 'MQTT'
  return login.tls ? protocol + ' with TLS' : protocol
}

// Naming says how a client names its tenant at one listener.
function Naming({ login, tenant, user }: { login: Login; tenant: string; user: string }) {
  switch (login.from) {
    case 'user':
      return (
        <>
          Add{' '}
          <code>
            {login.value}
            {tenant}
          </code>{' '}
          to the user name:{' '}
          <code>
            {user}
            {login.value}
            {tenant}
          </code>
        </>
      )
    case 'host':
      return (
        <>
          Connect to a host name that begins with <code>{tenant}.</code>, and log in as <code>{user}</code>
        </>
      )
    case 'certificate':
      return (
        <>
          Use a client certificate with{' '}
          <code>
            {login.value}={tenant}
          </code>
        </>
      )
    case 'attribute':
      return (
        <>
          Use a token or an account whose attribute <code>{login.value}</code> is <code>{tenant}</code>
        </>
      )
    case 'name':
      return (
        <>
          Log in as <code>{user}</code>. This port is only for this tenant.
        </>
      )
  }
}

// Logins says how the devices of a tenant connect. user is the name in the examples.
export function Logins({ of: t, user = 'USER' }: { of: Schemas['Tenant']; user?: string }) {
  const logins = t.logins ?? []
  return (
    <Panel title="How devices log in">
      {logins.length === 0 ? (
        <p className="panel-body muted">
          No listener accepts clients of this tenant. The broker needs a listener with tenant_from.
        </p>
      ) : (
        <Table label="How devices log in" head={['Listener', 'Protocol', 'Login']}>
          {logins.map((login, i) => (
            <tr key={i}>
              <td>{login.port ? `Port ${login.port}` : 'Unix socket'}</td>
              <td>{transportOf(login)}</td>
              <td className="break">
                <Naming login={login} tenant={t.name} user={user} />
              </td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  )
}
