import { useState } from 'react'
import { Check } from '../../ui/check'
import { Field } from '../../ui/field'
import { KeyFields } from './keyfields'
import type { Keys } from './kinds'
import { formOf, modeOf, modes, withMode, type Mode } from './modes'

type Props = { keys: Keys; error: Error | null; onChange: (to: Keys) => void }

// StateFields has the keys with which a flow remembers earlier messages.
export function StateFields({ keys, error, onChange }: Props) {
  const [mode, setMode] = useState(() => modeOf(keys))
  const choose = (to: Mode) => {
    setMode(to)
    onChange(withMode(keys, to))
  }
  return (
    <div className="form">
      <div className="wide">
        <Field
          label="Pass on"
          help={
            mode !== 'each' && 'A change of the statement, the key or this choice discards what the flow remembers.'
          }
        >
          <select value={mode} onChange={(e) => choose(e.target.value as Mode)}>
            {Object.entries(modes).map(([value, label]) => (
              <option key={value} value={value}>
                {label}
              </option>
            ))}
          </select>
        </Field>
      </div>
      <KeyFields key={mode} form={formOf(mode, keys)} keys={keys} error={error} onChange={onChange} />
      {mode === 'throttle' && (
        <div className="wide">
          <Check
            label="Only changes"
            checked={keys.changes === true}
            onChange={(on) => onChange({ ...keys, changes: on || undefined, deadband: undefined })}
          />
        </div>
      )}
    </div>
  )
}
