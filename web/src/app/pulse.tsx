import { usePresent } from '../charts/present'
import { unitFor } from '../charts/smooth'
import { rate } from '../format/number'

// Pulse shows the present message rates, averaged and in the unit that a chart would choose.
export function Pulse() {
  const { recent, window } = usePresent()
  const perSecond = Object.values(recent)
  const unit = unitFor(perSecond)
  const [received = 0, sent = 0] = perSecond.map((values) => values.findLast((v) => v !== null) ?? 0)
  return (
    <span className="pulse mono" title={`Messages received and sent, ${window}`}>
      <span>
        <b className="in">{rate(received * unit.seconds)}</b>/{unit.name} in
      </span>
      <span>
        <b className="out">{rate(sent * unit.seconds)}</b>/{unit.name} out
      </span>
    </span>
  )
}
