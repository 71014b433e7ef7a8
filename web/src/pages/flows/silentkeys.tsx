import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime, exact, secondsSince, span } from '../../format/number'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { say, sayError } from '../../ui/toast'

const pageSize = 20

// A browser resolves these segments, so the request would go to another path.
const fitsInPath = (key: string) => !['', '.', '..'].includes(key)

// SilentKeys lists the keys of a flow that have stopped sending.
export function SilentKeys({ name, count }: { name: string; count: number }) {
  const [cursor, setCursor] = useState<string>()
  const mayForget = useMay('clients:act')
  const found = useQuery({
    queryKey: ['silent-keys', name, cursor],
    refetchInterval: 5000,
    queryFn: () =>
      body(
        api.GET('/api/v1/flows/{id}/keys', {
          params: { path: { id: name }, query: { state: 'silent', limit: pageSize, cursor } },
        }),
      ),
  })
  const forget = useMutation({
    mutationFn: (key: string) => api.DELETE('/api/v1/flows/{id}/keys/{key}', { params: { path: { id: name, key } } }),
    onSuccess: (_, key) => {
      say(`${key} is forgotten until it sends again`)
      return found.refetch()
    },
    onError: sayError,
  })
  return (
    <Panel
      title={`Silent keys: ${exact(count)}`}
      aside={
        <div className="tools">
          {cursor && (
            <Button kind="quiet" onClick={() => setCursor(undefined)}>
              First
            </Button>
          )}
          {found.data?.next && (
            <Button kind="quiet" onClick={() => setCursor(found.data.next)}>
              Next
            </Button>
          )}
        </div>
      }
    >
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Silent keys" head={['Key', 'Last message', 'Silent for', '']}>
            {items.map((k) => (
              <tr key={k.key}>
                <td className="mono break">{k.key}</td>
                <td className="muted">{k.last_seen ? dateAndTime(k.last_seen) : 'none yet'}</td>
                <td>{k.last_seen && span(secondsSince(k.last_seen))}</td>
                <td>
                  {mayForget && fitsInPath(k.key) && (
                    <Button
                      kind="quiet"
                      aria-label={`Forget ${k.key}`}
                      busy={forget.isPending}
                      onClick={() => forget.mutate(k.key)}
                    >
                      Forget
                    </Button>
                  )}
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
    </Panel>
  )
}
