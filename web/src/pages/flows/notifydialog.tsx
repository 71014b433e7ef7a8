import { useMutation } from '@tanstack/react-query'
import { useState, type ReactNode } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { ManualLink } from '../../ui/manuallink'
import { Modal } from '../../ui/modal'
import { say } from '../../ui/toast'
import { KeyFields } from './keyfields'
import { mistakeOf, type Keys } from './kinds'
import { freeName, notifiers, reachesPeople } from './notifications'
import { named, useConnectors, useFlows, useProducts } from './queries'

type Props = {
  title: string
  flowName: string // A number is added if a flow has this name.
  flowFor: (connector: string) => Schemas['FlowDefinition']
  children: ReactNode // the fields about what is sent
  onClose: () => void
}

const savedPrefix = 'saved:'

// NotifyDialog makes a flow that notifies people, and its connector if that is new.
export function NotifyDialog({ title, flowName, flowFor, children, onClose }: Props) {
  const connectors = useConnectors()
  const flows = useFlows()
  const [target, setTarget] = useState('ntfy') // a product, or a connector after savedPrefix
  const [keys, setKeys] = useState<Keys>({})
  const [user, setUser] = useState('')
  const product = useProducts().find((p) => p.name === target)
  const connector = { ...keys, type: product?.type, format: product?.format }
  const saved = connectors.data?.items.filter(reachesPeople) ?? []

  const test = useMutation({ mutationFn: () => api.POST('/api/v1/connector-test/message', { body: connector }) })
  const saveConnector = async () => {
    await api.POST('/api/v1/connector-test', { params: { query: { offline: true } }, body: connector })
    const name = freeName(`notify-${target.toLowerCase()}`, (await body(api.GET('/api/v1/connectors'))).items)
    await api.PUT('/api/v1/connectors/{id}', { ...named(name), body: connector })
    await connectors.refetch()
    setTarget(savedPrefix + name) // If the flow is refused, the next attempt makes no second connector.
    return name
  }
  const save = useMutation({
    mutationFn: async () => {
      const to = target.startsWith(savedPrefix) ? target.slice(savedPrefix.length) : await saveConnector()
      const name = freeName(flowName, (await body(api.GET('/api/v1/flows'))).items)
      await api.PUT('/api/v1/flows/{id}', { ...named(name), body: { ...flowFor(to), user: user || undefined } })
      await flows.refetch()
      say(`The flow ${name} now notifies you`)
      onClose()
    },
  })
  const change = (to: Keys) => {
    setKeys(to)
    test.reset()
    save.reset()
  }
  const error = save.error ?? test.error
  const form = product?.connector ?? []
  const optional = form.filter((k) => !k.required)
  return (
    <Modal
      wide
      title={title}
      action="Save"
      busy={save.isPending}
      onClose={onClose}
      onSubmit={() => save.mutate()}
      error={!form.some((k) => k.required && mistakeOf(error, k.key)) && error}
    >
      <div className="form">
        <Field label="Send to">
          <select
            value={target}
            onChange={(e) => {
              setTarget(e.target.value)
              change({})
            }}
          >
            {notifiers.map((name) => (
              <option key={name}>{name}</option>
            ))}
            {saved.map((c) => (
              <option key={c.name} value={savedPrefix + c.name}>
                The connector {c.name}
              </option>
            ))}
          </select>
        </Field>
        {children}
        <KeyFields key={target} form={form.filter((k) => k.required)} keys={keys} error={error} onChange={change} />
        <details className="wide" open={save.error?.message.includes(' may not ') || undefined}>
          <summary className="muted">More</summary>
          <div className="form">
            <KeyFields key={target} form={optional} keys={keys} onChange={change} />
            <Field
              label="Run as user"
              help="An admin of the broker needs none. Otherwise the rules must let this user read what the flow selects."
            >
              <input value={user} placeholder="anonymous" onChange={(e) => setUser(e.target.value)} />
            </Field>
          </div>
        </details>
      </div>
      <div className="tools">
        {product && (
          <Button
            busy={test.isPending}
            onClick={() => {
              save.reset()
              test.mutate()
            }}
          >
            Test
          </Button>
        )}
        <span role="status">{test.isSuccess && 'The test message was accepted. Check that it has reached you.'}</span>
        <ManualLink className="right" page="guides/alerts.md">
          Guide
        </ManualLink>
      </div>
    </Modal>
  )
}
