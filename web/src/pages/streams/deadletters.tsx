import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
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

const pageSize = 20

type Letter = { id: number; topic: string; payload_base64: string; failed: string; cause: string; attempts?: number }

type Props = {
  title: string
  // A change refreshes all queries that begin with the first part of this key.
  queryKey: (string | undefined)[]
  hasAttempts?: boolean
  // lossText says what it means to delete the letters.
  lossText: string
  list: (after: number) => Promise<{ items: Letter[]; last: number }>
  // Without an id, retry is about all letters.
  retry: (id?: number) => Promise<{ count: number }>
  removeAll: () => Promise<{ count: number }>
}

// DeadLetters lists the dead letters of a queue or a bridge, and retries or deletes them.
export function DeadLetters({ title, queryKey, hasAttempts, lossText, ...calls }: Props) {
  const mayAct = useMay('clients:act')
  const client = useQueryClient()
  const refresh = () => client.invalidateQueries({ queryKey: queryKey.slice(0, 1) })
  const [after, setAfter] = useState(0)
  const found = useQuery({
    queryKey: [...queryKey, 'dead letters', after],
    refetchInterval: useInterval(),
    queryFn: () => calls.list(after),
  })
  const retry = useMutation({
    mutationFn: (id?: number) => calls.retry(id),
    onSuccess: ({ count }) => say(`Retried: ${exact(count)}`),
    onError: sayError,
    onSettled: refresh,
  })
  const removeAll = async () => {
    const { count } = await calls.removeAll()
    say(`Deleted: ${exact(count)}`)
    await refresh()
  }
  return (
    <Panel
      title={title}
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
              {lossText}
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
          <Table label={title} head={['Time', 'Message', ...(hasAttempts ? ['Attempts'] : []), 'Reason', '']}>
            {items.map((l) => (
              <tr key={l.id}>
                <td className="muted unbroken">{dateAndTime(l.failed)}</td>
                <td className="mono break">
                  <div className="faint">{l.topic}</div>
                  {previewOf(l.payload_base64)}
                </td>
                {hasAttempts && <td>{exact(l.attempts ?? 0)}</td>}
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
