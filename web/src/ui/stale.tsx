import { told } from '../api/client'
import './states.css'

// Stale says that what is below is old.
export function Stale({ error }: { error: unknown }) {
  return (
    <p className="stale" role="status">
      {told(error)} The data shown may be out of date.
    </p>
  )
}
