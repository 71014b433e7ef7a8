import { useMemo, useState } from 'react'
import { bytes } from '../format/number'
import { forms, hexOf, pretty, textOf, type Form } from '../format/payload'
import { Button } from './button'
import { Copy } from './copy'
import './payload.css'
import { Picture } from './picture'

const shownAtFirst = 16_384 // bytes

function textFor(form: Form, data: Uint8Array): string {
  const text = textOf(data) ?? ''
  return form === 'hex' ? hexOf(data) : form === 'json' ? (pretty(text) ?? text) : text
}

type Props = { data: Uint8Array; size?: number } // size: of the whole payload

// Payload shows what is in a message, in the form that fits best, or in another one.
export function Payload({ data, size = data.length }: Props) {
  const [chosen, setChosen] = useState<Form>()
  const [whole, setWhole] = useState(false)
  const possible = useMemo(() => forms(data), [data])
  const form = chosen && possible.includes(chosen) ? chosen : (possible[0] ?? 'hex')
  const part = whole ? data : data.subarray(0, shownAtFirst)
  const text = useMemo(() => (form === 'image' ? '' : textFor(form, part)), [form, part])
  return (
    <div className="payload">
      <div className="tools">
        {possible.length > 1 &&
          possible.map((f) => (
            <Button key={f} kind="quiet" aria-pressed={f === form} onClick={() => setChosen(f)}>
              {f === 'json' ? 'JSON' : f}
            </Button>
          ))}
        <span className="faint">{bytes(size)}</span>
        {form !== 'image' && <Copy text={text} what="the payload" />}
      </div>
      {size === 0 ? (
        <p className="faint">The payload is empty.</p>
      ) : form === 'image' ? (
        <Picture data={data} />
      ) : (
        <pre className={form} tabIndex={0}>
          {text}
        </pre>
      )}
      {part.length < data.length && <Button onClick={() => setWhole(true)}>Show all</Button>}
      {data.length < size && (
        <p className="faint">
          The first {bytes(data.length)} of {bytes(size)}
        </p>
      )}
    </div>
  )
} // bytes
