import { exact } from '../../format/number'
import type { Node } from './levels'

export function TopicName({ of: n, toggle }: { of: Node; toggle: (prefix: string) => void }) {
  return (
    <span className="node" style={{ paddingLeft: 16 * n.depth }}>
      {n.below > 0 ? (
        <button
          type="button"
          className="twist"
          tabIndex={-1}
          aria-expanded={n.open}
          aria-label={`${n.open ? 'Close' : 'Open'} ${n.topic}`}
          onClick={() => toggle(n.topic + '/')}
        >
          ▸
        </button>
      ) : (
        <span className="twist" />
      )}
      <span className="mono" title={n.topic}>
        {n.name || '(empty)'}
      </span>
      {n.below > 0 && !n.open && <span className="faint"> {exact(n.below)}</span>}
      {n.retained && (
        <span className="retained" title="Has a retained message">
          R
        </span>
      )}
    </span>
  )
}
