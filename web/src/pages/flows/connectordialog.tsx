import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { KeyFields } from './keyfields'
import { mistakeOf, type Keys } from './kinds'
import { named, productOf, useConnectors, useProducts } from './queries'

export type Edited = Partial<Schemas['FlowConnector'] & Schemas['FlowConnectorForm']>

export function ConnectorDialog({ old, close }: { old: Edited; close: () => void }) {
  const all = useConnectors()
  const products = useProducts()
  const [name, setName] = useState(old.name ?? '')
  const [chosen, setChosen] = useState(old)
  const [keys, setKeys] = useState<Keys>(old.keys ?? {})
  const product = productOf(products, chosen)
  const form = product?.connector ?? []
  const replaces = all.data?.items.some((c) => c.name === name)
  const send = useMutation({
    mutationFn: async (save: boolean) => {
      const connector = { ...keys, type: product?.type, format: product?.format }
      const tested = await body(
        api.POST('/api/v1/connector-test', { params: { query: { offline: save } }, body: connector }),
      )
      if (save) {
        await api.PUT('/api/v1/connectors/{id}', { ...named(name), body: connector })
        await all.refetch().then(close)
      }
      return tested
    },
  })
  const change = (to: Keys) => {
    setKeys(to)
    send.reset()
  }
  const again = chosen.withheld?.filter((key) => keys[key] === undefined) ?? []
  return (
    <Modal
      wide
      title="Connector"
      action={replaces ? 'Replace' : 'Add'}
      busy={send.isPending}
      onClose={close}
      onSubmit={() => send.mutate(true)}
      error={!form.some((k) => mistakeOf(send.error, k.key)) && send.error}
    >
      <div className="form">
        <Field label="Name">
          <input
            required
            pattern="[\w\-]+"
            title="Letters, digits, _ and -"
            value={name}
            onChange={(e) => setName(e.target.value)}
          />
        </Field>
        <Field label="Product">
          <select
            value={product?.name ?? ''}
            onChange={(e) => {
              setChosen({ product: e.target.value })
              change({})
            }}
          >
            {products.map((p) => (
              <option key={p.name}>{p.name}</option>
            ))}
          </select>
        </Field>
        <KeyFields key={product?.name} form={form} keys={keys} error={send.error} onChange={change} />
      </div>
      {again.length > 0 && (
        <p className="warn">
          These cannot be read back, and are removed unless you enter them again: {again.join(', ')}.
        </p>
      )}
      <div className="tools">
        <Button busy={send.isPending} onClick={() => send.mutate(false)}>
          Test
        </Button>
        <span role="status">
          {send.data &&
            (send.data.logged_in ? 'Connected and logged in.' : 'Connected. The credentials were not tried.')}
        </span>
      </div>
    </Modal>
  )
}
