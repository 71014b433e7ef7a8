import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { KeyFields } from './keyfields'
import { kinds, type Keys } from './kinds'
import { named, useConnectors } from './queries'

export function ConnectorDialog({ old, close }: { old: { name: string; type: string }; close: () => void }) {
  const all = useConnectors()
  const [name, setName] = useState(old.name)
  const [keys, setKeys] = useState<Keys>({ type: old.type })
  const type = String(keys.type)
  const replaces = all.data?.items.some((c) => c.name === name)
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/connectors/{id}', { ...named(name), body: keys }),
    onSuccess: () => all.refetch().then(close),
  })
  return (
    <Modal wide title="Connector" action={replaces ? 'Replace' : 'Add'} busy={save.isPending} error={save.error} onClose={close} onSubmit={() => save.mutate()}>
      <div className="form">
        <Field label="Name"><input required value={name} onChange={(e) => setName(e.target.value)} /></Field>
        <Field label="Type">
          <select value={type} onChange={(e) => setKeys({ type: e.target.value })}>
            {Object.keys(kinds).map((k) => <option key={k}>{k}</option>)}
          </select>
        </Field>
        <KeyFields key={type} examples={{ ...kinds[type]?.connector, proxy: '' }} keys={keys} onChange={setKeys} />
      </div>
      <p className="faint">
        These fields cannot be read back, so fill in all of them when you replace a connector. A host on a private network must be listed in <code>flow_allow_hosts</code>.
      </p>
    </Modal>
  )
}
