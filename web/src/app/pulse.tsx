import { useMetrics } from '../charts/metrics'
import { unitFor } from '../charts/smooth'
import { rate } from '../format/number'

const series = ['messages_received', 'messages_sent']

// This range is the shortest one whose rates may be averaged over a minute.
const range = { seconds: 180 }

// Pulse shows the present message rates, averaged and in the unit that a chart would choose.
export function Pulse() {
  const metrics = useMetrics(series, range)
  const window = metrics.windowFor(series)
  const perSecond = series.map((name) => metrics.ratesOf(name, window))
  const unit = unitFor(perSecond)
  const [received = 0, sent = 0] = perSecond.map((values) => values.findLast((v) => v !== null) ?? 0)
  return (
    <span className="pulse mono" title={`Messages received and sent, ${metrics.newestOf(window)}`}>
      <span>
        <b className="in">{rate(received * unit.seconds)}</b>/{unit.name} in
      </span>
      <span>
        <b className="out">{rate(sent * unit.seconds)}</b>/{unit.name} out
      </span>
    </span>
  )
}
