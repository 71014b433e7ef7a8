import { Link } from '@tanstack/react-router'
import { dateAndTime, exact, plural, secondsSince, span } from '../../format/number'
import { ErrorText } from '../../ui/errortext'
import { ManualLink } from '../../ui/manuallink'
import { State } from '../../ui/state'
import { OpenListener } from './openlistener'
import { marks, titleOf, type Finding } from './query'
import { remedyPage } from './remedy'
import { Who } from './who'

const withEvents = new Set<Finding['kind']>(['flapping', 'denied', 'dropped', 'refused', 'limited'])

// amountOf returns the count of a problem with its unit, such as "120 queued".
function amountOf({ count, unit, kind }: Finding): string {
  if (count === 0 || kind === 'certificate') return ''
  if (!unit) return count > 1 ? exact(count) : ''
  return plural(count, unit.replace(/s$/, ''), unit)
}

export function FindingRow({ of: p }: { of: Finding }) {
  return (
    <tr>
      <td>
        <State kind={marks[p.severity]}>{titleOf(p)}</State>
      </td>
      <td className="break who">
        <Who of={p} />
      </td>
      <td className="break">
        <ErrorText sentence={p.summary ?? p.text} original={p.detail} />
      </td>
      <td className="unbroken">
        {p.since && (
          <time dateTime={p.since} title={dateAndTime(p.since)}>
            {span(secondsSince(p.since))} ago
          </time>
        )}
        {p.last && p.count > 1 && p.kind !== 'certificate' && (
          <div className="muted">last {span(secondsSince(p.last))} ago</div>
        )}
      </td>
      <td className="unbroken">{amountOf(p)}</td>
      <td className="acts">
        {withEvents.has(p.kind) && (
          <>
            <Link
              to="/problems"
              search={{ part: 'events', event: p.kind === 'flapping' ? undefined : p.kind, client: p.client }}
            >
              Events
            </Link>
            {' · '}
          </>
        )}
        {p.kind === 'missing' && (
          <>
            <Link to="/clients" search={{ q: 'state:offline' }}>
              Clients
            </Link>
            {' · '}
          </>
        )}
        {p.kind === 'settings' && p.cause === 'anonymous' && p.name && <OpenListener name={p.name} />}
        <ManualLink page={remedyPage(p)}>What to do</ManualLink>
      </td>
    </tr>
  )
}
