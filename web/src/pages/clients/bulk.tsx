import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { plural } from '../../format/number'
import { Examples } from '../../jobs/job'
import { Progress, useJob } from '../../jobs/progress'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { ForgetDialog, useGoneCount, type Selection } from './forget'

type ActionName = Schemas['ClientSelection']['action']

const actions: Record<ActionName, { label: string; button: string }> = {
  disconnect: { label: 'Disconnect', button: 'Disconnect' },
  clear: { label: 'Clear queues', button: 'Clear' },
  remove: { label: 'Delete sessions', button: 'Delete' },
}

const paces = [10, 100, 1000, 0]

// BulkDialog does the same to many clients: it shows which, asks, and shows how far it is.
export function BulkDialog({ selection, close }: { selection: Selection; close: (done: boolean) => void }) {
  const [action, setAction] = useState<ActionName>('disconnect')
  const [pace, setPace] = useState(100)
  const chosen = { ...selection, mount_point: undefined, action } // Jobs take no mount point.
  const preview = useQuery({
    queryKey: ['preview', chosen],
    queryFn: () => body(api.POST('/api/v1/clients/preview', { body: chosen })),
    gcTime: 0,
    staleTime: Infinity,
  })
  const start = useMutation({
    mutationFn: () =>
      body(
        api.POST('/api/v1/clients/jobs', {
          body: { ...chosen, token: preview.data?.token ?? '', per_second: pace },
        }),
      ),
  })
  const job = useJob(start.data)
  const gone = useGoneCount(selection).data ?? 0
  const [forgetting, setForgetting] = useState(false)
  if (forgetting) {
    return <ForgetDialog selection={selection} close={close} />
  }
  if (start.data) {
    const id = start.data.id
    return (
      <Modal
        title="Bulk action"
        action="Close"
        closes
        onSubmit={() => close(true)}
        onClose={() => close(true)}
        busy={!job.data?.ended}
      >
        <Progress
          of={start.data}
          cancel={() => api.DELETE('/api/v1/clients/jobs/{id}', { params: { path: { id } } })}
        />
      </Modal>
    )
  }
  const count = preview.data?.count ?? 0
  return (
    <Confirm
      title="Bulk action"
      action={`${actions[action].button} ${plural(count, 'client')}`}
      busy={start.isPending}
      disabled={count === 0}
      error={start.error}
      onConfirm={() => start.mutate()}
      onClose={() => close(false)}
    >
      <div className="form">
        <Field label="Action">
          <select value={action} onChange={(e) => setAction(e.target.value as ActionName)}>
            {Object.entries(actions).map(([name, a]) => (
              <option key={name} value={name}>
                {a.label}
              </option>
            ))}
          </select>
        </Field>
        <Field label="Rate" help="Keeps the clients from all reconnecting at once">
          <select value={pace} onChange={(e) => setPace(Number(e.target.value))}>
            {paces.map((p) => (
              <option key={p} value={p}>
                {p ? `${p} per second` : 'No limit'}
              </option>
            ))}
          </select>
        </Field>
        <div className="wide">
          <Loaded of={preview}>{(p) => <Examples of={p.examples} count={p.count} />}</Loaded>
        </div>
        {action === 'remove' && count > 0 && (
          <p className="wide muted">These clients stay in the list without a session, until you forget them.</p>
        )}
        {gone > 0 && (
          <div className="wide tools">
            <span className="muted">This leaves out {plural(gone, 'client')} without a session.</span>
            <Button onClick={() => setForgetting(true)}>Forget them instead</Button>
          </div>
        )}
        {start.error && <Button onClick={() => void preview.refetch()}>Refresh preview</Button>}
      </div>
    </Confirm>
  )
}
