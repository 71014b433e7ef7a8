import type { Schemas } from '../../api/client'
import { State } from '../../ui/state'

// Mistakes shows what the broker thinks of a configuration.
export function Mistakes({ of: c }: { of: Schemas['ConfigCheck'] }) {
  return (
    <div role="status">
      <State kind={c.ok ? 'on' : 'bad'}>{c.ok ? 'The configuration is valid.' : 'The configuration is invalid.'}</State>
      <ul>
        {c.mistakes.map((m, i) => (
          <li key={i} className="break">
            <span className="mono">{[m.file, m.line].filter(Boolean).join(':')}</span>{' '}
            {m.option && <code>{m.option}</code>} {m.text}
          </li>
        ))}
        {c.warnings.map((w, i) => (
          <li key={i} className="warn break">
            {w}
          </li>
        ))}
      </ul>
    </div>
  )
}
