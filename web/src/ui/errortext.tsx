import { Lines } from './lines'
import './errortext.css'

// ErrorText says what is wrong in one sentence, and has the original error behind a click.
export function ErrorText({ sentence, original }: { sentence?: string; original?: string }) {
  return (
    <div className="error-text break">
      {sentence ?? original}
      {sentence && original && original !== sentence && (
        <details>
          <summary>Original error</summary>
          <Lines text={original} what="the original error" />
        </details>
      )}
    </div>
  )
}
