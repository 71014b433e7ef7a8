import { Field } from './field'

type Props = { value: string; fixed: boolean; taken: boolean; onChange: (name: string) => void }

// Name is the field for the name of something new. Its form is not sent while the name is taken.
export function Name({ value, fixed, taken, onChange }: Props) {
  const wrong = /^[\w-]*$/.test(value) ? undefined : 'Use letters, digits, _ and -.'
  const error = !fixed && taken ? 'This name is taken.' : wrong
  return (
    <Field label="Name" error={error}>
      <input
        ref={(input) => input?.setCustomValidity(error ?? '')}
        required
        maxLength={64}
        readOnly={fixed}
        value={value}
        onChange={(e) => onChange(e.target.value)}
      />
    </Field>
  )
}
