import { told, type Schemas } from '../../api/client'
import { dateAndTime } from '../../format/number'
import { Table } from '../../ui/table'
import { MissingBirth } from './missingbirth'
import { originOf } from './origin'
import { actionLabel } from './stage'

const outcomes = {
  other_topic: 'Topic does not match FROM',
  filtered: 'Filtered out by WHERE',
  passed: 'passed',
  sent: 'sent',
  incomplete: 'Incomplete: names are missing, and negative numbers may be wrong',
  retried: 'retrying',
  failed: 'failed',
}

const isBinary = (payload: string) => /[^\P{Cc}\s]|\ufffd/u.test(payload)

// Steps shows what has become of some messages.
export function Steps({ label, all, error }: { label: string; all?: Schemas['FlowStep'][]; error: unknown }) {
  if (error) {
    return (
      <p className="panel-body bad" role="alert">
        {told(error)}
      </p>
    )
  }
  if (all?.length === 0) {
    return <p className="panel-body muted">No message arrived within 4 seconds.</p>
  }
  const missing = [...new Set(all?.map((s) => s.missing_birth ?? ''))].filter(Boolean)
  return (
    all && (
      <>
        {missing.map((topic) => (
          <MissingBirth key={topic} topic={topic} />
        ))}
        <Table label={label} head={['Message', 'Result']}>
          {all.map((s, i) => (
            <tr key={i}>
              <td className="mono break">
                <div className="faint">
                  {s.time && `${dateAndTime(s.time)} `}
                  {originOf(s.topic)}
                </div>
                {isBinary(s.payload) ? <span className="muted">binary payload</span> : s.payload}
              </td>
              <td className="break">
                <div className={s.error ? 'bad' : s.missing_birth ? 'warn' : 'faint'}>
                  {[actionLabel(s.action), outcomes[s.outcome], s.error].filter(Boolean).join(': ')}
                </div>
                {s.results.map((r, j) => (
                  <div key={j} className="mono">
                    {r}
                  </div>
                ))}
              </td>
            </tr>
          ))}
        </Table>
      </>
    )
  )
}
