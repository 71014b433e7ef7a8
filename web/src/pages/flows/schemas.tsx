import { useState } from 'react'
import { api } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { useDefinitions, useRefresh } from './definitions'
import { named } from './queries'
import { Remove } from './remove'
import { SchemaDialog } from './schemadialog'

export function SchemaList() {
  const all = useDefinitions()
  const refresh = useRefresh()
  const may = useMay('flows:write')
  const [open, setOpen] = useState<string>()
  return (
    all && (
      <Panel title="Schemas" aside={may && <Button onClick={() => setOpen('')}>New schema</Button>}>
        {all.names.length === 0 ? (
          <p className="panel-body muted">
            A schema describes JSON, Protobuf or Avro payloads, for validations, flows and the Topics page.
          </p>
        ) : (
          <Table label="Schemas" head={['Name', 'Type', '']}>
            {all.names.map((name) => (
              <tr key={name}>
                <td>{name}</td>
                <td>{all.schemas.get(name)?.type ?? <span className="muted">defined in flow_file</span>}</td>
                <td className="acts">
                  {may && all.schemas.has(name) && (
                    <>
                      <Button kind="quiet" onClick={() => setOpen(name)}>
                        Edit
                      </Button>
                      <Remove
                        label="Delete"
                        title={`Delete ${name}?`}
                        remove={() => api.DELETE('/api/v1/schemas/{id}', named(name)).then(refresh)}
                      >
                        A schema that is in use is not deleted.
                      </Remove>
                    </>
                  )}
                </td>
              </tr>
            ))}
          </Table>
        )}
        {open !== undefined && (
          <SchemaDialog name={open} old={all.schemas.get(open)} taken={all.names} close={() => setOpen(undefined)} />
        )}
      </Panel>
    )
  )
}
