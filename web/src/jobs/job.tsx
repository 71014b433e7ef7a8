import { exact } from '../format/number'
import './job.css'

// Examples shows some of what a job would change.
export function Examples({ of, count }: { of: readonly string[]; count: number }) {
  return (
    <ul className="examples mono">
      {of.map((name) => (
        <li key={name}>{name || '(empty)'}</li>
      ))}
      {count > of.length && <li className="faint">and {exact(count - of.length)} more</li>}
    </ul>
  )
}
