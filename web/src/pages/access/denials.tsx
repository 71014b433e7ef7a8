import type { Schemas } from '../../api/client'
import { dateAndTime, exact, plural } from '../../format/number'
import { Table } from '../../ui/table'

// Gaps says what a record lacks, so that an empty result is not taken for a complete one.
export function Gaps({ missing, missed = 0 }: { missing: string[]; missed?: number }) {
  return (
    <>
      {missing.length > 0 && <p className="warn">The clients of {missing.join(', ')} are left out, because that part of the cluster did not answer.</p>}
      {missed > 0 && <p className="warn">{plural(missed, 'request')} did not fit into the record.</p>}
    </>
  )
}

export function Denials({ of }: { of: Schemas['Denial'][] }) {
  return of.length > 0 && (
    <Table label="Denied requests" head={['Client', 'User', 'Request', 'Times', 'Rule']}>
      {of.map((d) => (
        <tr key={JSON.stringify([d.tenant, d.user, d.client, d.action, d.topic])}>
          <td className="break">{d.client}{d.tenant && <span className="faint"> in {d.tenant}</span>}</td>
          <td className="break">{d.user}</td>
          <td className="break">{d.action} <span className="mono">{d.topic}</span></td>
          <td className="num">{exact(d.count)}</td>
          <td className="muted break">{d.rule}</td>
        </tr>
      ))}
    </Table>
  )
}

const shownInDialog = 5

// Impact says which recorded requests a change of the rules would deny.
export function Impact({ of }: { of: Schemas['RulesImpact'] }) {
  if (!of.recorded || !of.since) {
    return null
  }
  const since = `seen since ${dateAndTime(of.since)}`
  return (
    <>
      {of.requests === 0
        ? <p>This denies none of the requests {since}.</p>
        : <p className="bad">This denies {plural(of.requests, 'request')} of {plural(of.clients, 'client')} {since}:</p>}
      {of.requests > 0 && (
        <ul>
          {of.denials.slice(0, shownInDialog).map((d, i) => (
            <li key={i} className="break">{d.client}: {d.action} <span className="mono">{d.topic}</span></li>
          ))}
          {of.requests > shownInDialog && <li>and {exact(of.requests - shownInDialog)} more</li>}
        </ul>
      )}
      <Gaps missing={of.missing} missed={of.missed} />
    </>
  )
}
