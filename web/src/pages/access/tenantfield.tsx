import { useTenant } from '../../app/session'
import { Field } from '../../ui/field'

// TenantField confines a new operator or key to a tenant. Those of a tenant's admin inherit it.
export function TenantField({ value, onChange }: { value: string; onChange: (tenant: string) => void }) {
  return (
    !useTenant() && (
      <Field label="Tenant" help="Leave empty for access to the whole broker.">
        <input value={value} maxLength={63} onChange={(e) => onChange(e.target.value)} />
      </Field>
    )
  )
}
