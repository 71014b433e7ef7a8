import { Problem } from '../api/client'
import { RequestError } from '../ui/requesterror'

// BucketsError says why the broker has no values for a range.
export function BucketsError({ error }: { error: Error }) {
  if (!Problem.is(error, 'too_many_series')) {
    return <RequestError error={error} />
  }
  return (
    <p className="warn" role="alert">
      This chart would have too many lines. Choose a narrower filter or fewer fields.
    </p>
  )
}
