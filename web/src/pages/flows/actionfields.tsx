import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { KeyFields } from './keyfields'
import { kinds, publishing, queueing, type Keys } from './kinds'
import { useConnectors } from './queries'

// onChange gets nothing if the action is removed.
type Props = { label: string; keys: Keys; onChange: (to?: Keys) => void }

export function ActionFields({ label, keys, onChange }: Props) {
  const all = useConnectors().data?.items ?? []
  const connector = typeof keys.connector === 'string' ? keys.connector : ''
  const examples = connector ? kinds[all.find((c) => c.name === connector)?.type ?? '']?.action : publishing
  return (
    <fieldset className="form">
      <legend><b>{label}</b> <Button kind="quiet" onClick={() => onChange()}>Remove</Button></legend>
      <Field label="Target">
        <select value={connector} onChange={(e) => onChange({ name: keys.name, connector: e.target.value || undefined })}>
          <option value="">Republish on this broker</option>
          {all.map((c) => <option key={c.name}>{c.name}</option>)}
        </select>
      </Field>
      <KeyFields key={connector} examples={examples ?? {}} keys={keys} onChange={onChange} />
      <details className="wide">
        <summary className="muted">Queue and ordering</summary>
        <div className="form"><KeyFields key={connector} examples={queueing} keys={keys} onChange={onChange} /></div>
      </details>
    </fieldset>
  )
}
