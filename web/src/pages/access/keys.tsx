import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { dayOf } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'
import { NewKey } from './newkey'

// Keys are for programs that use the API.
export function Keys() {
  const client = useQueryClient()
  const [making, setMaking] = useState(false)
  const found = useQuery({ queryKey: ['keys'], queryFn: () => body(api.GET('/api/v1/keys')) })
  const remove = useMutation({
    mutationFn: (id: string) => api.DELETE('/api/v1/keys/{id}', { params: { path: { id } } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['keys'] }),
    onError: sayError,
  })
  const row = (k: Schemas['Key']) => (
    <tr key={k.id}>
      <td className="break">
        {k.name}
        {k.tenant && <span className="muted"> of {k.tenant}</span>}
      </td>
      <td>{k.owner}</td>
      <td className="mono break">{k.scopes.join(' ')}</td>
      <td className="muted">{k.expires ? dayOf(k.expires) : 'never'}</td>
      <td className="acts">
        <Button kind="quiet" onClick={() => remove.mutate(k.id)}>
          Delete
        </Button>
      </td>
    </tr>
  )
  return (
    <Panel title="API keys" aside={<Button onClick={() => setMaking(true)}>New key</Button>}>
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Empty title="No API keys">Programs such as Prometheus authenticate with an API key.</Empty>
          ) : (
            <Table label="API keys" head={['Name', 'Created by', 'Scopes', 'Expires', '']}>
              {items.map(row)}
            </Table>
          )
        }
      </Loaded>
      {making && <NewKey close={() => setMaking(false)} />}
    </Panel>
  )
}
