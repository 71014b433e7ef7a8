import { told } from '../api/client'
import { Field } from '../ui/field'

export type Credentials = { name: string; password: string }

export const firstOperator: Credentials = { name: 'admin', password: '' }

const shortest = 8 // characters of a password

type Props = { value: Credentials; onChange: (to: Credentials) => void; error?: unknown }

export function FirstOperatorFields({ value, onChange, error }: Props) {
  return (
    <>
      <Field label="Name">
        <input
          autoComplete="username"
          required
          maxLength={1000}
          value={value.name}
          onChange={(e) => onChange({ ...value, name: e.target.value })}
        />
      </Field>
      <Field label="Password" help={`At least ${shortest} characters`} error={error ? told(error) : undefined}>
        <input
          type="password"
          autoComplete="new-password"
          required
          minLength={shortest}
          autoFocus
          value={value.password}
          onChange={(e) => onChange({ ...value, password: e.target.value })}
        />
      </Field>
    </>
  )
}
