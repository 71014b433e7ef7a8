import { useState } from 'react'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { CreateTable } from './createtable'
import { KeyFields } from './keyfields'
import { publishing, queueing, type Keys } from './kinds'
import { productOf, useConnectors, useProducts } from './queries'
import { actionOf, createTableOf, type Table } from './targets'

// table describes the results of the flow. onChange gets nothing if the action is removed.
type Props = { label: string; keys: Keys; table?: Table; onChange: (to?: Keys) => void }

export function ActionFields({ label, keys, table, onChange }: Props) {
  const all = useConnectors().data?.items ?? []
  const connector = typeof keys.connector === 'string' ? keys.connector : ''
  const products = useProducts()
  const product = (name: string) =>
    productOf(
      products,
      all.find((c) => c.name === name),
    )
  const [generatedFor, setGeneratedFor] = useState<Table>() // the table at the time when the target was chosen
  const choose = (name: string) => {
    const queue = Object.fromEntries(queueing.map(({ key }) => [key, keys[key]]))
    setGeneratedFor(table)
    onChange({ ...queue, connector: name || undefined, ...actionOf(table, product(name)) })
  }
  const target = product(connector)
  // The table for an INSERT that somebody else has written is not known.
  const needed = generatedFor ?? (keys.statement === actionOf(table, target).statement ? table : undefined)
  return (
    <fieldset className="form">
      <legend>
        <b>{label}</b>{' '}
        <Button kind="quiet" onClick={() => onChange()}>
          Remove
        </Button>
      </legend>
      <Field label="Target">
        <select value={connector} onChange={(e) => choose(e.target.value)}>
          <option value="">Republish on this broker</option>
          {all.map((c) => (
            <option key={c.name}>{c.name}</option>
          ))}
        </select>
      </Field>
      <KeyFields
        key={connector}
        form={connector ? (target?.action ?? []) : publishing}
        keys={keys}
        onChange={onChange}
      />
      {needed && target?.type === 'sql' && (
        <details className="wide" open={generatedFor !== undefined || undefined}>
          <summary className="muted">Table</summary>
          <CreateTable key={connector} connector={connector} suggested={createTableOf(needed, target)} />
        </details>
      )}
      <details className="wide">
        <summary className="muted">Queue and ordering</summary>
        <div className="form">
          <KeyFields key={connector} form={queueing} keys={keys} onChange={onChange} />
        </div>
      </details>
    </fieldset>
  )
}
