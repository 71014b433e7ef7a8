import { useState } from 'react'
import { api } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { ConnectorDialog } from './connectordialog'
import { named, useConnectors } from './queries'
import { Remove } from './remove'

export function Connectors() {
  const found = useConnectors()
  const may = useMay('flows:write')
  const [open, setOpen] = useState<{ name: string; type: string }>()
  return (
    <Panel title="Connectors" aside={may && <Button onClick={() => setOpen({ name: '', type: 'http' })}>New connector</Button>}>
      <Loaded of={found}>
        {({ items }) => items.length === 0
          ? <p className="panel-body muted">A connector holds the address and credentials of an external system. Without one, a flow republishes its results on this broker.</p>
          : (
              <Table label="Connectors" head={['Name', 'Type', 'Host', '']}>
                {items.map((c) => (
                  <tr key={c.name}>
                    <td>{c.name}{c.problem && <p className="bad">{c.problem}</p>}</td>
                    <td>{c.type}</td>
                    <td className="mono">{c.in_file ? <span className="muted">defined in flow_file</span> : c.host}</td>
                    <td className="acts">
                      {may && !c.in_file && (
                        <>
                          <Button kind="quiet" onClick={() => setOpen(c)}>Replace</Button>
                          <Remove
                            label="Delete" title={`Delete ${c.name}?`}
                            remove={() => api.DELETE('/api/v1/connectors/{id}', named(c.name)).then(() => found.refetch())}
                          >
                            Its address and credentials are deleted.
                          </Remove>
                        </>
                      )}
                    </td>
                  </tr>
                ))}
              </Table>
            )}
      </Loaded>
      {open && <ConnectorDialog old={open} close={() => setOpen(undefined)} />}
    </Panel>
  )
}
