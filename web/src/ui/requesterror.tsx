import { Problem, told } from '../api/client'
import { ErrorText } from './errortext'

// RequestError says why a request has failed. The original error of another server is behind a click.
export function RequestError({ error }: { error: unknown }) {
  return error instanceof Problem && error.summary ? (
    <div className="bad" role="alert">
      <ErrorText sentence={error.summary} original={error.message} />
    </div>
  ) : (
    <p className="bad break keep-lines" role="alert">
      {told(error)}
    </p>
  )
}
