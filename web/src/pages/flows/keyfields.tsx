import { Field } from '../../ui/field'
import { mistakeOf, type Key, type Keys } from './kinds'
import { DatabaseStatement } from './statement'

const textOf = (v: unknown) => (v === undefined ? '' : typeof v === 'string' ? v : JSON.stringify(v))

function valueOf(text: string, example: unknown): unknown {
  try {
    return text === '' ? undefined : typeof example === 'string' ? text : JSON.parse(text)
  } catch {
    // a list may lack its brackets; otherwise the broker says what it expects
    return Array.isArray(example) && !text.startsWith('[') ? text.trim().split(/[\s,]+/) : text
  }
}

type Props = { form: readonly Key[]; keys: Keys; error?: Error | null; onChange: (k: Keys) => void }

// KeyFields has a field for each key of a form. Other keys stay as they are.
export function KeyFields({ form, keys, error, onChange }: Props) {
  return form.map(({ key, label, example, required, secret, syntax }) => {
    const set = (text: string) =>
      onChange({ ...keys, [key]: valueOf(key === 'url' || key === 'proxy' ? text.trim() : text, example) })
    if (syntax === 'sql') {
      return (
        <div key={key} className="wide">
          <DatabaseStatement label={label} text={textOf(keys[key])} onChange={set} />
        </div>
      )
    }
    if (syntax === 'pem') {
      return (
        <div key={key} className="wide">
          <Field
            label={label}
            error={mistakeOf(error, key)}
            help="Only for a server with a private CA. It also turns TLS on."
          >
            <textarea
              rows={3}
              defaultValue={textOf(keys[key])}
              placeholder={textOf(example)}
              onChange={(e) => set(e.target.value)}
            />
          </Field>
        </div>
      )
    }
    const long = textOf(example).length > 15
    return (
      <div key={key} className={long || label.length > 25 ? 'wide' : ''}>
        <Field label={label} error={mistakeOf(error, key)}>
          {typeof example === 'boolean' ? (
            <select value={textOf(keys[key])} onChange={(e) => set(e.target.value)}>
              <option value="">default</option>
              <option value="true">yes</option>
              <option value="false">no</option>
            </select>
          ) : (
            <input
              className="mono"
              type={secret && !long ? 'password' : 'text'}
              autoComplete="off"
              required={required}
              defaultValue={textOf(keys[key])}
              placeholder={textOf(example)}
              onChange={(e) => set(e.target.value)}
            />
          )}
        </Field>
      </div>
    )
  })
}
