import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { exact } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { useDefinitions, useRefresh } from './definitions'
import { named } from './queries'
import { Remove } from './remove'
import { ValidationDialog } from './validationdialog'

export function Validations() {
  const active = useQuery({
    queryKey: ['validations'],
    queryFn: () => body(api.GET('/api/v1/validations')),
    refetchInterval: 2000,
  }).data?.items
  const made = useDefinitions()?.validations
  const refresh = useRefresh()
  const may = useMay('flows:write')
  const [open, setOpen] = useState<string>()
  if (!active || !made) {
    return null
  }
  const inactive = [...made.keys()].filter((name) => !active.some((v) => v.name === name))
  const all = active.concat(
    inactive.map((name) => ({ name, topics: [], valid: 0, invalid: 0, on_failure: 'not active: see Problems' })),
  )
  return (
    <Panel title="Validations" aside={may && <Button onClick={() => setOpen('')}>New validation</Button>}>
      {all.length === 0 ? (
        <p className="panel-body muted">A validation checks messages before any subscriber gets them.</p>
      ) : (
        <Table label="Validations" head={['Name', 'Topics', 'Valid', 'Invalid', 'On failure', 'Last failure', '']}>
          {all.map((v) => (
            <tr key={`${v.name} ${v.node}`}>
              <td>
                {v.name}
                <div className="faint">{v.node}</div>
              </td>
              <td className="mono">{v.topics.join(', ')}</td>
              <td>{exact(v.valid)}</td>
              <td className={v.invalid > 0 ? 'warn' : ''}>{exact(v.invalid)}</td>
              <td>{v.on_failure}</td>
              <td className="muted">{v.last_failure}</td>
              <td className="acts">
                {may && made.has(v.name) && (
                  <>
                    <Button kind="quiet" onClick={() => setOpen(v.name)}>
                      Edit
                    </Button>
                    <Remove
                      label="Delete"
                      title={`Delete ${v.name}?`}
                      remove={() => api.DELETE('/api/v1/validations/{id}', named(v.name)).then(refresh)}
                    >
                      Its messages then pass unchecked.
                    </Remove>
                  </>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {open !== undefined && (
        <ValidationDialog
          name={open}
          old={made.get(open)}
          taken={all.map((v) => v.name)}
          close={() => setOpen(undefined)}
        />
      )}
    </Panel>
  )
}
