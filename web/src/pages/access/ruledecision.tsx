import type { Schemas } from '../../api/client'
import { RulePlace } from './ruleplace'

type Decision = Schemas['RuleExplanation']

// RuleDecision shows the decision of one file, and the rules that nearly decided.
export function RuleDecision({ by: d }: { by: Decision }) {
  return (
    <>
      <p>
        <span className={d.allow ? '' : 'bad'}>{d.allow ? 'Allowed' : 'Denied'}</span>
        {d.rule ? (
          <>
            {' '}
            by <RulePlace rule={d.rule} />
          </>
        ) : (
          <>
            : {d.reason}
            {d.file && <span className="faint"> ({d.file})</span>}
          </>
        )}
      </p>
      {d.rule && <pre>{d.rule.text}</pre>}
      {d.placeholders?.map((p) => (
        <p key={p.placeholder} className="muted">
          <code>{p.placeholder}</code> is {p.values.join(', ') || 'nothing'}
        </p>
      ))}
      {(d.near_misses ?? []).length > 0 && <h3>Rules that miss by one condition</h3>}
      {d.near_misses?.map((m, i) => (
        <div key={i}>
          <RulePlace rule={m.rule} />
          <pre>{m.rule.text}</pre>
          <p className="muted">
            Requires <code>{m.condition}</code>, but the value is <code>{m.is || 'empty'}</code>.
          </p>
        </div>
      ))}
    </>
  )
}
