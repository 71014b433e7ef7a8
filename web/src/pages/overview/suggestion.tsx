import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useTenant } from '../../app/session'

// portOf returns the port of a listener's name, such as 0.0.0.0:1883.
export const portOf = (name: string) => /:(\d+)$/.exec(name)?.[1]

const login = '-u NAME -P PASSWORD'

// commandFor returns a line of "unio pub" or "unio sub" with the options that the listeners demand
// from a program on the broker's host.
export function commandFor(listeners: readonly Schemas['Listener'][], command: 'pub' | 'sub', rest: string): string {
  const mqtt = listeners.filter((l) => l.protocol === 'mqtt')
  const listener = mqtt.find((l) => !l.tls && portOf(l.name)) ?? mqtt.find((l) => !l.tls) ?? mqtt[0]
  if (!listener) {
    return `unio ${command} ${login} ${rest}`
  }
  const port = portOf(listener.name)
  const host = listener.name.replace(/:\d+$/, '').replace(/^\[|]$/g, '')
  const options = [
    !port && `--unix ${listener.name}`,
    port && !['', '0.0.0.0', '::', '127.0.0.1', 'localhost'].includes(host) && `-h ${host}`,
    port && (port !== '1883' || listener.tls) && `-p ${port}`,
    listener.tls && '--cafile CA_FILE',
    !listener.allow_anonymous && login,
  ]
  return ['unio', command, ...options, rest].filter(Boolean).join(' ')
}

// tenantCommandFor is commandFor for a client of a tenant, which must also name its tenant.
export function tenantCommandFor(
  logins: readonly Schemas['TenantLogin'][],
  tenant: string,
  command: 'pub' | 'sub',
  rest: string,
): string {
  const mqtt = logins.filter((l) => l.protocol === 'mqtt' && l.port)
  const way = mqtt.find((l) => !l.tls) ?? mqtt[0]
  if (!way) {
    return commandFor([], command, rest)
  }
  const options = [
    way.from === 'host' && `-h ${tenant}.DOMAIN`,
    (way.port !== 1883 || way.tls) && `-p ${way.port}`,
    way.tls && '--cafile CA_FILE',
    way.from === 'certificate' && '--cert CERT_FILE --key KEY_FILE',
    way.from === 'user' ? `-u NAME${way.value}${tenant} -P PASSWORD` : login,
  ]
  return ['unio', command, ...options, rest].filter(Boolean).join(' ')
}

// Suggestion shows a command that this broker accepts. The operator of a tenant cannot see the
// listeners, but can see how the tenant's clients log in.
export function Suggestion({ command, rest }: { command: 'pub' | 'sub'; rest: string }) {
  const tenant = useTenant()
  const listeners = useQuery({
    queryKey: ['listeners'],
    queryFn: () => body(api.GET('/api/v1/listeners')),
    enabled: !tenant,
  })
  const logins = useQuery({
    queryKey: ['tenant-logins', tenant],
    enabled: Boolean(tenant),
    queryFn: () =>
      body(api.GET('/api/v1/tenants/{name}', { params: { path: { name: tenant ?? '' } } })).then((t) => t.logins ?? []),
  })
  const line = tenant
    ? tenantCommandFor(logins.data ?? [], tenant, command, rest)
    : commandFor(listeners.data?.items ?? [], command, rest)
  return <code>{line}</code>
}
