import { useState } from 'react'
import { timeOfDay } from '../../format/number'
import { preview } from '../../format/payload'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Check } from '../../ui/check'
import { State } from '../../ui/state'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { useConnection } from './connection'
import { LoginForm } from './loginform'

// MQTTClient connects to the broker as a device does, and shows what a device would get.
export function MQTTClient() {
  const c = useConnection()
  const [filter, setFilter] = useState('#')
  const [out, setOut] = useState({ topic: '', text: '', qos: 0 as 0 | 1 | 2, retain: false })
  const live = c.state === 'connected'
  return (
    <Page
      title="MQTT client"
      note="publish and subscribe from the browser"
      actions={
        c.state !== 'off' && (
          <>
            <State kind={live ? 'on' : 'bad'}>{live ? `connected as ${c.name}` : c.state}</State>
            <Button onClick={c.disconnect}>Disconnect</Button>
          </>
        )
      }
    >
      {c.error && (
        <p className="stale" role="alert">
          {c.error}
        </p>
      )}
      {c.state === 'off' ? (
        <LoginForm connect={c.connect} />
      ) : (
        <div className="columns">
          <Panel title="Subscribe">
            <form
              className="panel-body tools"
              onSubmit={(e) => {
                e.preventDefault()
                c.subscribe(filter)
              }}
            >
              <input
                className="input search mono"
                aria-label="Topic filter"
                required
                value={filter}
                onChange={(e) => setFilter(e.target.value)}
              />
              <Button type="submit" disabled={!live}>
                Subscribe
              </Button>
              {c.filters.map((f) => (
                <Button key={f} kind="quiet" onClick={() => c.unsubscribe(f)}>
                  {f} ×
                </Button>
              ))}
            </form>
          </Panel>
          <Panel title="Publish">
            <form
              className="panel-body form"
              onSubmit={(e) => {
                e.preventDefault()
                c.publish(out.topic, out.text, out.qos, out.retain)
              }}
            >
              <Field label="Topic">
                <input required value={out.topic} onChange={(e) => setOut({ ...out, topic: e.target.value })} />
              </Field>
              <Field label="Payload">
                <input value={out.text} onChange={(e) => setOut({ ...out, text: e.target.value })} />
              </Field>
              <Field label="QoS">
                <select value={out.qos} onChange={(e) => setOut({ ...out, qos: Number(e.target.value) as 0 | 1 | 2 })}>
                  {[0, 1, 2].map((q) => (
                    <option key={q}>{q}</option>
                  ))}
                </select>
              </Field>
              <Check label="Retain" checked={out.retain} onChange={(retain) => setOut({ ...out, retain })} />
              <Button type="submit" disabled={!live}>
                Publish
              </Button>
            </form>
          </Panel>
        </div>
      )}
      {c.state !== 'off' && (
        <Panel
          title="Received messages"
          aside={
            <Button kind="quiet" onClick={c.clear}>
              Clear
            </Button>
          }
        >
          {c.lines.length === 0 ? (
            <Empty title="No messages yet">
              <p>
                Subscribe to a topic filter. <code>#</code> matches everything this client may receive.
              </p>
            </Empty>
          ) : (
            <Table label="Messages" head={['Time', 'Topic', 'QoS', 'Payload']}>
              {c.lines.map((m) => (
                <tr key={m.number}>
                  <td className="muted">{timeOfDay(m.time)}</td>
                  <td className="mono break">
                    {m.topic}
                    {m.retain && <span className="faint"> retained</span>}
                  </td>
                  <td>{m.qos}</td>
                  <td className={m.bad ? 'bad break' : 'mono break'}>{m.note ?? preview(m.payload)}</td>
                </tr>
              ))}
            </Table>
          )}
        </Panel>
      )}
    </Page>
  )
}
