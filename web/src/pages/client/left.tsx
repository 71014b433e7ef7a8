import type { Schemas } from '../../api/client'
import { useTenant } from '../../app/session'
import { causeAdvice, causeWords } from '../../format/causes'
import { secondsSince, span } from '../../format/number'
import { Panel } from '../../ui/panel'

// Left says why a client is away, and what can be done about it.
export function Left({ of: c }: { of: Schemas['Client'] }) {
  const own = useTenant()
  if (!c.cause) {
    return c.reason && <p className="warn">When and why it left is {c.reason}.</p>
  }
  const advice = causeAdvice(c.cause, own)
  return (
    <Panel
      title={
        <span className="break">
          Disconnected {span(secondsSince(c.since))} ago: {c.reason ?? causeWords(c.cause)}
        </span>
      }
    >
      {advice && <p className="panel-body muted">{advice}</p>}
    </Panel>
  )
}
