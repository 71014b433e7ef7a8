import { Copy } from './copy'
import './lines.css'

// Lines is a text to copy into a file.
export function Lines({ text, what }: { text: string; what: string }) {
  return (
    <div className="lines">
      <pre tabIndex={0} role="group" aria-label={what}>
        {text}
      </pre>
      <Copy text={text} what={what} />
    </div>
  )
}
