import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, told, type Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { named } from '../flows/queries'
import { Remove } from '../flows/remove'
import { BridgeDialog } from './bridgedialog'
import { Report } from './report'

// Acts tests a bridge, and changes it if the console has made it.
export function Acts({ name, made }: { name: string; made?: Schemas['BridgeDefinition'] }) {
  const client = useQueryClient()
  const [editing, setEditing] = useState(false)
  const test = useMutation({ mutationFn: () => body(api.POST('/api/v1/bridges/{id}/test', named(name))) })
  const edit = () => {
    test.reset()
    setEditing(true)
  }
  const remove = () =>
    api.DELETE('/api/v1/bridges/{id}', named(name)).then(() => client.invalidateQueries({ queryKey: ['bridges'] }))
  return (
    <div className="panel-body">
      <div className="tools">
        <Button busy={test.isPending} onClick={() => test.mutate()}>
          Test
        </Button>
        {made ? <Button onClick={edit}>Edit</Button> : <span className="muted">defined in the configuration file</span>}
        {made && (
          <Remove label="Delete" title={`Delete ${name}?`} remove={remove}>
            Its queued messages are deleted, too.
          </Remove>
        )}
      </div>
      {test.error && (
        <p className="bad" role="alert">
          {told(test.error)}
        </p>
      )}
      {test.data && <Report of={test.data} />}
      {editing && <BridgeDialog name={name} old={made} close={() => setEditing(false)} />}
    </div>
  )
}
