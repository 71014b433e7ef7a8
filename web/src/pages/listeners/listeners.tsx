import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { exact } from '../../format/number'
import { MachineChoice } from '../../machines/choice'
import { Button } from '../../ui/button'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { CertificateEnd } from './certificateend'
import { ListenerDialog } from './listenerdialog'

const protocols: Record<Schemas['Listener']['protocol'], string> = {
  mqtt: 'MQTT',
  websockets: 'MQTT over WebSocket',
  http_api: 'HTTP API',
  aws_api: 'AWS IoT API',
}

export function Listeners() {
  const [{ node }, setSearch] = useAddress()
  const may = useMay('config:write')
  const [adding, setAdding] = useState(false)
  const params = { query: { node } }
  const listeners = useQuery({
    queryKey: ['listeners', node],
    queryFn: () => body(api.GET('/api/v1/listeners', { params })),
    refetchInterval: 5000,
  })
  const certificates = useQuery({
    queryKey: ['certificates', node],
    queryFn: () => body(api.GET('/api/v1/certificates', { params })),
  })
  return (
    <Page
      title="Listeners"
      note="ports and certificates"
      actions={
        <>
          <MachineChoice chosen={node} choose={(name) => setSearch({ node: name })} all="This node" />
          {may && <Button onClick={() => setAdding(true)}>New listener</Button>}
        </>
      }
    >
      <Panel>
        <Loaded of={listeners}>
          {({ items }) => (
            <Table label="Listeners" head={['Address', 'Protocol', 'Encryption', 'Anonymous', 'Clients']}>
              {items.map((l) => {
                const clients = Object.entries(l.clients).filter(([, n]) => n > 0)
                return (
                  <tr key={l.name}>
                    <td className="mono break">{l.name}</td>
                    <td>{protocols[l.protocol]}</td>
                    <td>{l.tls ? 'TLS' : <span className="muted">none</span>}</td>
                    <td>
                      {l.allow_anonymous ? (
                        <span className="warn">allowed</span>
                      ) : (
                        <span className="muted">refused</span>
                      )}
                    </td>
                    <td>
                      {clients.length === 0 && <span className="faint">none</span>}
                      {clients.map(([version, n]) => (
                        <div key={version}>
                          {exact(n)} <span className="muted">with {version}</span>
                        </div>
                      ))}
                    </td>
                  </tr>
                )
              })}
            </Table>
          )}
        </Loaded>
      </Panel>
      <Panel title="Certificates">
        <Loaded of={certificates}>
          {({ items }) =>
            items.length === 0 ? (
              <Empty title="No listener uses TLS">
                <p>
                  <code>unio cert --help</code> shows how to create certificates to get started.
                </p>
              </Empty>
            ) : (
              <Table label="Certificates" head={['Subject', 'Use', 'Listener', 'Expires', 'File']}>
                {items.map((c, i) => (
                  <tr key={i}>
                    <td className="break">{c.subject}</td>
                    <td>{c.use}</td>
                    <td className="mono break">{c.listener}</td>
                    <td>
                      <CertificateEnd of={c.not_after} />
                    </td>
                    <td className="mono break muted">{c.file}</td>
                  </tr>
                ))}
              </Table>
            )
          }
        </Loaded>
      </Panel>
      {adding && <ListenerDialog close={() => setAdding(false)} />}
    </Page>
  )
}
