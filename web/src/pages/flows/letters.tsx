import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { dateAndTime, exact } from '../../format/number'
import { hexOf, textOf } from '../../format/payload'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { say, sayError } from '../../ui/toast'
import { originOf } from './origin'
import { named } from './queries'
import { actionLabel } from './stage'
import { Remove } from './remove'

const pageSize = 20

function beginningOf(base64: string) {
  const data = Uint8Array.from(atob(base64.slice(0, 400)), (c) => c.charCodeAt(0))
  return textOf(data) ?? hexOf(data)
}

export function Letters({ name }: { name: string }) {
  const [after, setAfter] = useState(0)
  const found = useQuery({
    queryKey: ['letters', name, after],
    refetchInterval: 5000,
    queryFn: () =>
      body(api.GET('/api/v1/flows/{id}/dead-letters', { params: { path: { id: name }, query: { after } } })),
  })
  const causes = useQuery({
    queryKey: ['letter-causes', name],
    refetchInterval: 15_000,
    queryFn: () => body(api.GET('/api/v1/flows/{id}/dead-letters/causes', named(name))),
  })
  const retry = useMutation({
    mutationFn: () => body(api.POST('/api/v1/flows/{id}/dead-letters/retry', named(name))),
    onSuccess: ({ count }) => say(`Retried: ${exact(count)}`),
    onError: sayError,
  })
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
          <Remove
            label="Delete all"
            title="Delete all dead letters?"
            remove={() => api.DELETE('/api/v1/flows/{id}/dead-letters', named(name))}
          >
            Their messages will never reach the target.
          </Remove>
          <Button busy={retry.isPending} onClick={() => retry.mutate()}>
            Retry all
          </Button>
        </div>
      }
    >
      <Table label="Causes" head={['Cause, among the oldest 1,000', 'Action', 'Count']}>
        {causes.data?.items.slice(0, pageSize).map((c, i) => (
          <tr key={i}>
            <td className="break">{c.example}</td>
            <td>{actionLabel(c.action)}</td>
            <td>{exact(c.count)}</td>
          </tr>
        ))}
      </Table>
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Dead letters" head={['Time', 'Message', 'Action', 'Reason']}>
            {items.map((l, i) => (
              <tr key={i}>
                <td className="muted">{l.failures[0] && dateAndTime(l.failures[0].time)}</td>
                <td className="mono break">
                  <div className="faint">{originOf(l.topic)}</div>
                  {beginningOf(l.base64OriginalPayload)}
                </td>
                <td>{actionLabel(l.actionName)}</td>
                <td className="break">{l.failures[0]?.errorMessage}</td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
    </Panel>
  )
}
