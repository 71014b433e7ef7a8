import { Link } from '@tanstack/react-router'
import { useCluster } from '../machines/machines'
import { useGone } from '../pages/clients/gone'
import { useTenant } from './session'

// MissingNodes says that nodes do not respond. The count of gone clients is its second source, because
// that also notices a slow node, and the operators of a tenant get it, though without the names.
export function MissingNodes() {
  const tenant = useTenant()
  const withoutMetrics = useCluster().missing
  const withoutCount = useGone()?.missing ?? []
  const missing = [...new Set([...withoutMetrics, ...withoutCount])]
  if (missing.length === 0) {
    return null
  }
  if (tenant) {
    return (
      <span className="warn missing-nodes" role="status" title="Some clients and messages may be missing from lists.">
        A node is not responding
      </span>
    )
  }
  return (
    <Link to="/nodes" className="warn missing-nodes" role="status">
      Not responding: {missing.join(', ')}
    </Link>
  )
}
