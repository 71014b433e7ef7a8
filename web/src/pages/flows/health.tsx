import type { ReactNode } from 'react'
import type { Schemas } from '../../api/client'
import { exact, secondsSince, span } from '../../format/number'
import { ErrorText } from '../../ui/errortext'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { Table } from '../../ui/table'
import { Pause } from './pause'
import { actionLabel } from './stage'

const kinds = { running: 'on', failing: 'bad', paused: 'waits', elsewhere: 'off' } as const
const states = { running: 'running', failing: 'retrying', paused: 'paused', elsewhere: 'not running on any node' }

function byCause(all: Record<string, number>) {
  const some = Object.entries(all).filter(([, n]) => n > 0)
  return some.length === 0
    ? '0'
    : some.map(([c, n]) => (
        <div key={c} className="bad">
          {exact(n)} {c.replaceAll('_', ' ')}
        </div>
      ))
}

// Unlike matched, total includes retried dead letters, and what was queued before the counters began.
const total = (a: Schemas['FlowStatus']['actions'][number]) =>
  [a.filtered, a.without_result, a.sent, a.queue, ...Object.values(a.failed), ...Object.values(a.dropped)].reduce(
    (x, y) => x + y,
  )

function ActionState({ flow, state }: { flow: Schemas['FlowStatus']; state: keyof typeof states }) {
  if (flow.paused) return <State kind="waits">paused</State>
  if (flow.problem) return <State kind="bad">{state === 'running' ? 'has a problem' : states[state]}</State>
  if (flow.topic_rule === 'disabled' && state === 'running') return <State kind="off">disabled topic rule</State>
  return <State kind={kinds[state]}>{states[state]}</State>
}

// Health shows how the actions of a flow are.
export function Health({ flow, title }: { flow: Schemas['FlowStatus']; title: ReactNode }) {
  return (
    <Panel
      title={title}
      aside={
        <span className="tools">
          {flow.dead_letters > 0 && <span className="bad">Dead letters: {exact(flow.dead_letters)}</span>}
          {flow.keys && (
            <span className="muted">
              Keys: {exact(flow.keys.count)}
              {flow.keys.silent > 0 && <span className="warn">, silent: {exact(flow.keys.silent)}</span>}
            </span>
          )}
          {flow.source && <span className="muted">Kafka lag: {exact(flow.source.lag)}</span>}
          <span className="mono muted break">
            {flow.source && 'from Kafka: '}
            {(flow.source ?? flow).topics.join(', ')}
          </span>
          <Pause flow={flow} />
        </span>
      }
    >
      {flow.problem && <p className="panel-body bad">{flow.problem}</p>}
      {flow.hint && <p className="panel-body warn">{flow.hint}</p>}
      <Table
        label={`Actions of ${flow.name}`}
        head={['Action', 'State', 'Total', 'Filtered', 'Sent', 'Queued', 'Failed', 'Dropped', 'Latency']}
      >
        {flow.actions.map((a) => (
          <tr key={a.name}>
            <td>
              {actionLabel(a.name)}
              <div className="faint">{a.node}</div>
            </td>
            <td>
              <ActionState flow={flow} state={a.state} />
              {a.state === 'failing' && <span className="muted"> for {span(secondsSince(a.since))}</span>}
              {a.cause && <ErrorText sentence={a.summary} original={a.cause} />}
            </td>
            <td>{exact(total(a))}</td>
            <td>{exact(a.filtered + a.without_result)}</td>
            <td>{exact(a.sent)}</td>
            <td>
              {exact(a.queue)}
              {a.lag > 2 && <div className="warn">lag {span(a.lag)}</div>}
            </td>
            <td title={a.last_failure}>{byCause(a.failed)}</td>
            <td>{byCause(a.dropped)}</td>
            <td className="muted">{a.latency > 0 && `${(a.latency * 1000).toFixed(1)} ms`}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
