import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { actionOf, type Draft } from './draft'
import { KeyFields } from './keyfields'
import { publishing, queueing, type Keys } from './kinds'
import { productOf, useConnectors, useProducts } from './queries'

// onChange gets nothing if the action is removed.
type Props = { label: string; keys: Keys; draft?: Draft; onChange: (to?: Keys) => void }

export function ActionFields({ label, keys, draft, onChange }: Props) {
  const all = useConnectors().data?.items ?? []
  const connector = typeof keys.connector === 'string' ? keys.connector : ''
  const products = useProducts()
  const product = (name: string) => productOf(products, all.find((c) => c.name === name))
  const choose = (name: string) => onChange({ name: keys.name, connector: name || undefined, ...(draft && actionOf(draft, product(name))) })
  return (
    <fieldset className="form">
      <legend><b>{label}</b> <Button kind="quiet" onClick={() => onChange()}>Remove</Button></legend>
      <Field label="Target">
        <select value={connector} onChange={(e) => choose(e.target.value)}>
          <option value="">Republish on this broker</option>
          {all.map((c) => <option key={c.name}>{c.name}</option>)}
        </select>
      </Field>
      <KeyFields key={connector} form={connector ? product(connector)?.action ?? [] : publishing} keys={keys} onChange={onChange} />
      <details className="wide">
        <summary className="muted">Queue and ordering</summary>
        <div className="form"><KeyFields key={connector} form={queueing} keys={keys} onChange={onChange} /></div>
      </details>
    </fieldset>
  )
}
