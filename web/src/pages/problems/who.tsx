import { Link } from '@tanstack/react-router'
import { mountOf } from '../tenants/mount'
import type { Subject } from './query'
import './problems.css'

// splitName returns the parts of a name such as acme+plant, which is the stream plant of the tenant acme.
function splitName(qualified: string) {
  const [first, second] = qualified.split('+')
  return second ? { tenant: first, name: second } : { name: first }
}

// Who names the client, bridge, flow, stream, queue, listener or node that a problem is about.
export function Who({ of: p }: { of: Subject }) {
  const further = [
    !p.client && p.tenant && `tenant ${p.tenant}`,
    p.user && `user ${p.user}`,
    p.node && `on ${p.node}`,
  ].filter(Boolean)
  return (
    <>
      {p.client && (
        <Link className="mono" to="/clients/client" search={{ id: p.client, mount: mountOf(p.tenant) }}>
          {p.client}
          {p.tenant && `@${p.tenant}`}
        </Link>
      )}
      {p.kind === 'bridge' && <Link to="/bridges">{p.name}</Link>}
      {p.kind === 'flow' && p.name && (
        <Link to="/flows/flow" search={{ name: p.name }}>
          {p.name}
        </Link>
      )}
      {p.kind === 'stream' && p.name && (
        <Link to="/streams/stream" search={splitName(p.name)}>
          {p.name}
        </Link>
      )}
      {p.kind === 'queue' && p.name && (
        <Link to="/streams/queue" search={splitName(p.name)}>
          {p.name}
        </Link>
      )}
      {p.kind === 'certificate' && <Link to="/listeners">{p.name}</Link>}
      {p.kind === 'machine' && <Link to="/nodes">{p.name ?? 'the cluster'}</Link>}
      {p.address && <div className="mono muted">{p.address}</div>}
      {further.length > 0 && <div className="muted">{further.join(', ')}</div>}
      {further.length === 0 && !p.client && !p.name && !p.address && p.kind !== 'machine' && p.kind !== 'missing' && (
        <span className="muted">the broker</span>
      )}
    </>
  )
}
