import { dateAndTime, span } from '../../format/number'
import { Facts } from '../../ui/facts'
import { Panel } from '../../ui/panel'
import type { Detail } from './client'

const never = 0xffff_ffff

function expiryOf(c: Detail): string {
  if (c.state === 'offline') {
    return c.expires ? dateAndTime(c.expires) : 'never'
  }
  if (!c.session_expiry) {
    return 'on disconnect'
  }
  return c.session_expiry === never ? 'never' : `${span(c.session_expiry)} after disconnect`
}

export function Connection({ of: c }: { of: Detail }) {
  const t = c.transport
  return (
    <Panel title={c.state === 'connected' ? 'Connection' : 'Session'}>
      <Facts
        of={[
          ['Node', c.node],
          ['Tenant', c.tenant],
          ['User', c.user],
          ['Address', c.address && <span className="mono">{c.address}</span>],
          ['Listener', c.listener && <span className="mono">{c.listener}</span>],
          ['MQTT', c.version],
          ['Keep alive', c.keep_alive !== undefined && `${c.keep_alive} s`],
          [c.state === 'connected' ? 'Connected since' : 'Offline since', c.since && dateAndTime(c.since)],
          ['Session expires', expiryOf(c)],
          ['Will', c.has_will && 'yes'],
          ['Mount point', c.mount_point],
          ['TLS', t?.tls && `${t.tls}, ${t.cipher}`],
          ['Certificate', t?.subject],
          ['Issued by', c.certificate_issuer],
          ['Valid until', c.certificate_expires && dateAndTime(c.certificate_expires)],
          ['PSK identity', t?.psk_identity],
          ...Object.entries(c.attributes ?? {}).map(([name, values]) => [name, values.join(', ')] as const),
        ]}
      />
    </Panel>
  )
}
