import { useMutation, useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime, exact } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Stale } from '../../ui/stale'
import { State } from '../../ui/state'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'
import { useInterval } from '../things/queries'
import { cutWarning } from './cut'
import { useRefresh } from './queries'

const marks = { running: 'on', finished: 'off', cancelled: 'off', failed: 'bad' } as const
const shownEnded = 5 // The running replays are all shown.

function ReplayRow({ of: r, tenant }: { of: Schemas['Replay']; tenant?: string }) {
  const mayCancel = useMay('publish')
  const cancel = useMutation({
    mutationFn: () => api.DELETE('/api/v1/replays/{id}', { params: { path: { id: r.id }, query: { tenant } } }),
    onError: sayError,
    onSettled: useRefresh('replays'),
  })
  const isIncomplete = r.state === 'finished' && (r.cut_before !== undefined || r.refused + r.missed > 0)
  return (
    <tr>
      <td className="break">
        <State kind={marks[r.state]}>{isIncomplete ? 'incomplete' : r.state}</State>
        {r.cut_before && <p className="warn">{cutWarning(r.cut_before, r.cut_qos)}</p>}
        {r.error && r.state !== 'cancelled' && <p className="bad">{r.error}</p>}
      </td>
      <td className="mono break">
        {r.prefix}
        {r.filter ?? '#'}
      </td>
      <td>
        {exact(r.published)}
        {r.refused > 0 && <span className="bad">, {exact(r.refused)} refused</span>}
        {r.missed > 0 && <span className="bad">, {exact(r.missed)} missed</span>}
      </td>
      <td className="unbroken">{r.position && dateAndTime(r.position)}</td>
      <td className="break">
        {dateAndTime(r.began)} by {r.by}
      </td>
      <td className="acts">
        {mayCancel && r.state === 'running' && (
          <Button kind="quiet" busy={cancel.isPending} onClick={() => cancel.mutate()}>
            Cancel
          </Button>
        )}
      </td>
    </tr>
  )
}

// Replays shows the progress of a stream's running replays, and how the last ones have ended.
export function Replays({ name, tenant }: { name: string; tenant?: string }) {
  const found = useQuery({
    queryKey: ['replays', tenant],
    refetchInterval: useInterval(),
    queryFn: () => body(api.GET('/api/v1/replays', { params: { query: { tenant } } })),
  })
  const shown =
    found.data?.items.filter((r) => r.stream === name).filter((r, i) => r.state === 'running' || i < shownEnded) ?? []
  return (
    shown.length > 0 && (
      <Panel title="Replays">
        {found.error && <Stale error={found.error} />}
        <Table label="Replays" head={['State', 'Topics', 'Published', 'Up to', 'Started', '']}>
          {shown.map((r) => (
            <ReplayRow key={r.id} of={r} tenant={tenant} />
          ))}
        </Table>
      </Panel>
    )
  )
}
