import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, Problem } from '../../api/client'
import { useMayEverywhere } from '../../app/session'
import { Button } from '../../ui/button'
import { Check } from '../../ui/check'
import { Empty } from '../../ui/empty'
import { Field } from '../../ui/field'
import { ManualLink } from '../../ui/manuallink'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { RequestError } from '../../ui/requesterror'
import { Arrival } from './arrival'
import './device.css'
import { Paste } from './paste'

// A browser on another host has reached the broker by a name that a device can probably use, too.
function knownHost(): string {
  const name = location.hostname.replace(/^\[|]$/g, '')
  return /^(localhost|127\.[\d.]+|::1)$|\.localhost$/.test(name) ? '' : name
}

// AddDevice creates a login, shows what to paste into the device, and waits for its first message.
export function AddDevice() {
  const mayAdd = useMayEverywhere('access:write')
  const [name, setName] = useState('')
  const [topics, setTopics] = useState('')
  const [host, setHost] = useState(knownHost)
  const [cert, setCert] = useState(false)
  const [force, setForce] = useState(false)
  const add = useMutation({
    mutationFn: () =>
      body(
        api.POST('/api/v1/devices', { body: { name, host, cert, force, topics: topics.split('\n').filter(Boolean) } }),
      ),
    gcTime: 0, // The answer has the password or the key.
  })
  const startAgain = () => {
    add.reset()
    setName('')
    setTopics('')
    setForce(false)
  }
  if (!mayAdd) {
    return (
      <Page title="Add a device">
        <Empty title="Only an admin of the whole broker can add a device" />
      </Page>
    )
  }
  if (add.data) {
    return (
      <Page title={`Connect ${add.data.name}`} actions={<Button onClick={startAgain}>Add another device</Button>}>
        <Arrival device={add.data} />
        <Paste device={add.data} />
      </Page>
    )
  }
  return (
    <Page title="Add a device" note="a login with rights to its own topics">
      <Panel className="new-device">
        <form
          className="stack"
          onSubmit={(e) => {
            e.preventDefault()
            add.mutate()
          }}
        >
          <Field label="Name" help={`This is its username. It may publish and subscribe to ${name || 'NAME'}/#.`}>
            <input
              required
              autoFocus
              autoCapitalize="none"
              placeholder="kitchen-sensor"
              value={name}
              onChange={(e) => setName(e.target.value)}
            />
          </Field>
          <Field label="Further topics (optional)" help="One filter on each line, such as homeassistant/#">
            <textarea rows={2} value={topics} onChange={(e) => setTopics(e.target.value)} />
          </Field>
          <Field label="Address of the broker (optional)" help="The name or IP address that the device connects to">
            <input
              autoCapitalize="none"
              placeholder="found automatically"
              value={host}
              onChange={(e) => setHost(e.target.value)}
            />
          </Field>
          <Check label="Give it a certificate instead of a password" checked={cert} onChange={setCert} />
          {add.error && <RequestError error={add.error} />}
          {(force || Problem.is(add.error, 'would_lock_out')) && (
            <Check label="Add it anyway, and lock them out" checked={force} onChange={setForce} />
          )}
          <div className="tools">
            <Button kind="main" type="submit" busy={add.isPending}>
              Create the login
            </Button>
            <ManualLink page="guides/device.md">How it works</ManualLink>
          </div>
        </form>
      </Panel>
    </Page>
  )
}
