import { useState } from 'react'
import { fromLocalTime, toLocalTime } from '../format/time'
import { Field } from './field'

// The value is a time in the form of RFC 3339, or empty.
type Props = { label: string; value: string; help?: string; onChange: (time: string) => void }

// TimeField edits a time in the browser's time zone.
export function TimeField({ label, value, help, onChange }: Props) {
  // While the field has the focus it keeps its own text, which may be incomplete.
  const [typed, setTyped] = useState<string>()
  return (
    <Field label={label} help={help}>
      <input
        type="datetime-local"
        step={1}
        max="9999-12-31T23:59:59"
        value={typed ?? toLocalTime(value)}
        onBlur={() => setTyped(undefined)}
        onChange={(e) => {
          setTyped(e.target.value)
          onChange(fromLocalTime(e.target.value))
        }}
      />
    </Field>
  )
}
