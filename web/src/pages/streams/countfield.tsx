import { Field } from '../../ui/field'

type Props = {
  label: string
  help: string
  placeholder: string
  value?: number
  disabled?: boolean
  onChange: (count?: number) => void
}

// CountField edits a positive integer, which may be left out.
export function CountField({ label, help, value, onChange, ...rest }: Props) {
  return (
    <Field label={label} help={help}>
      <input
        type="number"
        min={1}
        value={value ?? ''}
        onChange={(e) => onChange(e.target.value ? e.target.valueAsNumber : undefined)}
        {...rest}
      />
    </Field>
  )
}
