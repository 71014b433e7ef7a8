import { Field } from '../../ui/field'

type Retention = { max_age?: string; max_bytes?: string }

// RetentionFields edits the limits that streams and queues have in common.
export function RetentionFields({ of, change }: { of: Retention; change: (to: Retention) => void }) {
  return (
    <>
      <Field label="Maximum age" help="Such as 12h or 7d">
        <input
          value={of.max_age ?? ''}
          placeholder="no limit"
          onChange={(e) => change({ max_age: e.target.value.trim() || undefined })}
        />
      </Field>
      <Field label="Maximum size" help="Such as 100M or 2G">
        <input
          value={of.max_bytes ?? ''}
          placeholder="1G"
          onChange={(e) => change({ max_bytes: e.target.value.trim() || undefined })}
        />
      </Field>
    </>
  )
}
