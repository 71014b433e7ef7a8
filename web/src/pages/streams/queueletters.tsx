import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime, exact } from '../../format/number'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { say, sayError } from '../../ui/toast'
import { Remove } from '../flows/remove'
import { useInterval } from '../things/queries'
import { previewOf } from '../topics/messagelist'
import { named, useRefresh } from './queries'

const pageSize = 20

// QueueLetters lists the dead letters of a queue, and retries or deletes them.
export function QueueLetters({ name, tenant }: { name: string; tenant?: string }) {
  const mayAct = useMay('clients:act')
  const refresh = useRefresh('queues')
  const [after, setAfter] = useState(0)
  const path = { name }
  const found = useQuery({
    queryKey: ['queues', tenant, name, 'dead letters', after],
    refetchInterval: useInterval(),
    queryFn: () => body(api.GET('/api/v1/queues/{name}/dead-letters', { params: { path, query: { tenant, after } } })),
  })
  const retry = useMutation({
    mutationFn: (id?: number) =>
      body(api.POST('/api/v1/queues/{name}/dead-letters/retry', { params: { path, query: { tenant, id } } })),
    onSuccess: ({ count }) => say(`Retried: ${exact(count)}`),
    onError: sayError,
    onSettled: refresh,
  })
  const removeAll = async () => {
    const { count } = await body(api.DELETE('/api/v1/queues/{name}/dead-letters', named(name, tenant)))
    say(`Deleted: ${exact(count)}`)
    await refresh()
  }
  return (
    <Panel
      title="Dead letters"
      aside={
        <div className="tools">
          {after > 0 && (
            <Button kind="quiet" onClick={() => setAfter(0)}>
              Oldest
            </Button>
          )}
          {found.data?.items.length === pageSize && (
            <Button kind="quiet" onClick={() => setAfter(found.data?.last ?? 0)}>
              Newer
            </Button>
          )}
          {mayAct && (
            <Remove label="Delete all" title="Delete all dead letters?" remove={removeAll}>
              No member will get their messages.
            </Remove>
          )}
          {mayAct && (
            <Button busy={retry.isPending} onClick={() => retry.mutate(undefined)}>
              Retry all
            </Button>
          )}
        </div>
      }
    >
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Dead letters" head={['Time', 'Message', 'Attempts', 'Reason', '']}>
            {items.map((l) => (
              <tr key={l.id}>
                <td className="muted unbroken">{dateAndTime(l.failed)}</td>
                <td className="mono break">
                  <div className="faint">{l.topic}</div>
                  {previewOf(l.payload_base64)}
                </td>
                <td>{exact(l.attempts)}</td>
                <td className="break">{l.cause}</td>
                <td className="acts">
                  {mayAct && (
                    <Button kind="quiet" busy={retry.isPending} onClick={() => retry.mutate(l.id)}>
                      Retry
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
