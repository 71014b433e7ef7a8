import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { ConnectorDialog, type Edited } from './connectordialog'
import { named, useConnectors } from './queries'
import { Remove } from './remove'

export function Connectors() {
  const found = useConnectors()
  const may = useMay('flows:write')
  const [open, setOpen] = useState<Edited>()
  // without its key, nothing of a connector can be read
  const replace = (c: Schemas['FlowConnector']) =>
    body(api.GET('/api/v1/connectors/{id}', named(c.name))).then(
      (form) => setOpen({ ...c, ...form }),
      () => setOpen(c),
    )
  return (
    <Panel
      title="Connectors"
      aside={may && <Button onClick={() => setOpen({ name: '', type: 'http' })}>New connector</Button>}
    >
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <p className="panel-body muted">
              A connector holds the address and credentials of an external system. Without one, a flow republishes its
              results on this broker.
            </p>
          ) : (
            <Table label="Connectors" head={['Name', 'Type', 'Host', '']}>
              {items.map((c) => (
                <tr key={c.name}>
                  <td>
                    {c.name}
                    {c.problem && <p className="bad">{c.problem}</p>}
                  </td>
                  <td>{c.product ?? c.type}</td>
                  <td className="mono">{c.in_file ? <span className="muted">defined in flow_file</span> : c.host}</td>
                  <td className="acts">
                    {may && !c.in_file && (
                      <>
                        <Button kind="quiet" onClick={() => void replace(c)}>
                          Replace
                        </Button>
                        <Remove
                          label="Delete"
                          title={`Delete ${c.name}?`}
                          remove={() =>
                            api.DELETE('/api/v1/connectors/{id}', named(c.name)).then(() => found.refetch())
                          }
                        >
                          Its address and credentials are deleted.
                        </Remove>
                      </>
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
      {open && <ConnectorDialog old={open} close={() => setOpen(undefined)} />}
    </Panel>
  )
}
