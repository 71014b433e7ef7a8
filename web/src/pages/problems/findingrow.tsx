import { Link } from '@tanstack/react-router'
import { exact, secondsSince, span } from '../../format/number'
import { State } from '../../ui/state'
import { mountOf } from '../tenants/mount'
import { marks, titleOf, type Finding } from './query'

const withEvents = new Set<Finding['kind']>(['flapping', 'denied', 'dropped', 'refused', 'limited'])

export function FindingRow({ of: p }: { of: Finding }) {
  return (
    <tr>
      <td><State kind={marks[p.severity]}>{titleOf(p)}</State></td>
      <td className="break">
        {p.client && <Link className="mono" to="/clients/client" search={{ id: p.client, mount: mountOf(p.tenant) }}>{p.client}{p.tenant && `@${p.tenant}`}</Link>}
        {p.kind === 'bridge' && <Link to="/bridges">{p.name}</Link>}
        {p.kind === 'flow' && p.name && <Link to="/flows/flow" search={{ name: p.name }}>{p.name}</Link>}
      </td>
      <td className="break">{p.text}{p.node && <span className="faint"> on {p.node}</span>}</td>
      <td>{p.count > 0 && exact(p.count)}</td>
      <td className="muted num">{p.last && p.kind !== 'certificate' && `${span(secondsSince(p.last))} ago`}</td>
      <td className="acts">
        {withEvents.has(p.kind) && (
          <Link to="/problems" search={{ part: 'events', event: p.kind === 'flapping' ? undefined : p.kind, client: p.client }}>
            Events
          </Link>
        )}
      </td>
    </tr>
  )
}
