import type { Schemas } from '../../api/client'
import { State } from '../../ui/state'
import { RuleDecision } from './ruledecision'

type Answer = Schemas['ExplainAnswer']

export function Explained({ a }: { a: Answer }) {
  return (
    <div className="answer panel-body">
      <b>
        <State kind={a.allow ? 'on' : 'bad'}>{a.allow ? 'Allowed' : 'Denied'}</State>
      </b>
      {a.reason && (
        <p>
          {a.reason}
          {a.option && (
            <span className="faint">
              {' '}
              {a.option} {a.limit}
            </span>
          )}
        </p>
      )}
      {a.login && <p className="muted">{a.login}</p>}
      {a.files?.map((d, i) => (
        <RuleDecision key={i} by={d} />
      ))}
      {a.limits?.map((l) => (
        <p key={l} className="muted">
          Limit: <code>{l}</code>
        </p>
      ))}
    </div>
  )
}
