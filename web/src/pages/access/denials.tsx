import type { Schemas } from '../../api/client'
import { dateAndTime, exact, plural } from '../../format/number'
import { Table } from '../../ui/table'

// Gaps says what a record lacks, so that an empty result is not taken for a complete one.
export function Gaps({ missing, gaps, missed = 0 }: { missing: string[]; gaps: string[]; missed?: number }) {
  return (
    <>
      {missing.length > 0 && (
        <p className="warn">
          The clients of {missing.join(', ')} are left out, because that part of the cluster did not answer.
        </p>
      )}
      {missed > 0 && <p className="warn">{plural(missed, 'request')} did not fit into the record.</p>}
      {gaps.map((sentence, i) => (
        <p key={i} className="warn break">
          {sentence}
        </p>
      ))}
    </>
  )
}

export function Denials({ of }: { of: Schemas['Denial'][] }) {
  return (
    of.length > 0 && (
      <Table label="Denied requests" head={['Client', 'User', 'Request', 'Times', 'Rule']}>
        {of.map((d) => (
          <tr key={JSON.stringify([d.tenant, d.user, d.client, d.action, d.topic])}>
            <td className="break">
              {d.client}
              {d.tenant && <span className="faint"> in {d.tenant}</span>}
            </td>
            <td className="break">{d.user}</td>
            <td className="break">
              {d.action} <span className="mono">{d.topic}</span>
            </td>
            <td className="num">{exact(d.count)}</td>
            <td className="muted break">{d.rule}</td>
          </tr>
        ))}
      </Table>
    )
  )
}

const shownInDialog = 5

// Impact says which recorded requests a change of the rules would deny, and which retained messages it would withhold.
export function Impact({ of }: { of: Schemas['RulesImpact'] }) {
  if (!of.recorded || !of.since) {
    return <Withheld of={of.retained} />
  }
  const since = `seen since ${dateAndTime(of.since)}`
  return (
    <>
      {of.requests === 0 ? (
        <p>This denies none of the requests {since}.</p>
      ) : (
        <p className="bad">
          This denies {plural(of.requests, 'request')} of {plural(of.clients, 'client')} {since}:
        </p>
      )}
      {of.requests > 0 && (
        <ul>
          {of.denials.slice(0, shownInDialog).map((d, i) => (
            <li key={i} className="break">
              {d.client}: {d.action} <span className="mono">{d.topic}</span>
            </li>
          ))}
          {of.requests > shownInDialog && <li>and {exact(of.requests - shownInDialog)} more</li>}
        </ul>
      )}
      <Withheld of={of.retained} />
      <Gaps missing={of.missing} gaps={of.gaps} missed={of.missed} />
    </>
  )
}

export function Withheld({ of }: { of: Schemas['Withheld'] }) {
  return (
    of.count > 0 && (
      <>
        <p className="bad">Subscribers would no longer get {plural(of.count, 'retained message')}:</p>
        <ul>
          {of.examples.slice(0, shownInDialog).map((m, i) => (
            <li key={i} className="break">
              <span className="mono">{m.topic}</span> from {m.client}
              {m.tenant && ` in ${m.tenant}`}
            </li>
          ))}
          {of.count > shownInDialog && <li>and {exact(of.count - shownInDialog)} more</li>}
        </ul>
        <p>{of.advice}</p>
      </>
    )
  )
}
