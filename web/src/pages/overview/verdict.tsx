import { Link } from '@tanstack/react-router'
import { told } from '../../api/client'
import { plural, secondsSince, span } from '../../format/number'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { marks, titleOf, useProblems } from '../problems/query'

const shown = 3

// Verdict says that the broker is healthy, or names its worst problems.
export function Verdict() {
  const { data, error } = useProblems()
  if (error || !data) {
    return (
      <Panel title={<State kind="off">{error ? `Status unknown: ${told(error)}` : 'Checking'}</State>}>{null}</Panel>
    )
  }
  const problems = data.items.filter((p) => p.severity !== 'info')
  const [worst] = problems
  if (!worst) {
    return <Panel title={<State kind="on">Healthy</State>}>{null}</Panel>
  }
  return (
    <Panel
      title={<State kind={marks[worst.severity]}>{worst.severity === 'error' ? 'Unhealthy' : 'Needs attention'}</State>}
      aside={<Link to="/problems">{plural(problems.length, 'problem')}</Link>}
    >
      <div className="panel-body">
        {problems.slice(0, shown).map((p, i) => (
          <p key={i} className="break">
            <b>{[titleOf(p), p.name ?? p.client ?? p.address].filter(Boolean).join(', ')}:</b> {p.summary ?? p.text}
            {p.since && <span className="muted"> (for {span(secondsSince(p.since))})</span>}
          </p>
        ))}
      </div>
    </Panel>
  )
}
