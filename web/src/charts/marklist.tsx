import { told } from '../api/client'
import { plural } from '../format/number'
import { recentTime, timeAt } from '../format/time'
import { useMarks } from './marks'
import './charts.css'

const listed = 20

type Props = { period: readonly [number, number]; forValues?: boolean }

// MarkList says in words what the marks of a period are, for those who cannot point at them.
export function MarkList({ period: [from, to], forValues }: Props) {
  const { marks, error } = useMarks({ forValues })
  if (error) {
    return <p className="mark-list warn">Starts and problems cannot be marked: {told(error)}</p>
  }
  const shown = marks.filter((m) => from <= m.time && m.time <= to).reverse()
  if (shown.length === 0) {
    return null
  }
  const starts = shown.filter((m) => m.isStart).length
  const problems = shown.length - starts
  const counts = [starts && plural(starts, 'start'), problems && plural(problems, 'problem')].filter(Boolean)
  return (
    <details className="mark-list">
      <summary>Marks: {counts.join(' and ')}</summary>
      <ul>
        {shown.slice(0, listed).map((m, i) => (
          <li key={i} className="break">
            <span className="muted">{recentTime(timeAt(m.time))}</span> {m.text}
          </li>
        ))}
        {shown.length > listed && <li className="muted">These are the last {listed}. Zoom in to see the others.</li>}
      </ul>
    </details>
  )
}
