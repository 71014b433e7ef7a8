import { Field } from '../../ui/field'

type Props = { value: string; taken: readonly string[]; onChange: (name: string) => void }

// NameField is for the name of a new stream or queue. Its form is not sent while the name is wrong.
export function NameField({ value, taken, onChange }: Props) {
  let error: string | undefined
  if (taken.includes(value)) {
    error = 'This name is taken.'
  } else if (!/^[\w.-]*$/.test(value)) {
    error = 'Use letters, digits, _, . and -.'
  }
  return (
    <Field label="Name" error={error}>
      <input
        ref={(input) => input?.setCustomValidity(error ?? '')}
        required
        maxLength={64}
        value={value}
        onChange={(e) => onChange(e.target.value)}
      />
    </Field>
  )
}
