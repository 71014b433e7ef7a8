import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { plural } from '../../format/number'
import { Examples } from '../../jobs/job'
import { Progress, useJob } from '../../jobs/progress'
import { Modal } from '../../ui/modal'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { EraseDialog } from '../streams/erasedialog'
import { EraseOffer } from '../streams/eraseoffer'

// DeleteDialog deletes the retained messages that a filter matches. It shows them first.
export function DeleteDialog({ filter, close }: { filter: string; close: () => void }) {
  const client = useQueryClient()
  const preview = useQuery({
    queryKey: ['preview', 'retained', filter],
    queryFn: () => body(api.POST('/api/v1/retained/preview', { body: { filter } })),
    gcTime: 0,
    staleTime: Infinity,
  })
  const start = useMutation({
    mutationFn: () => body(api.POST('/api/v1/retained/jobs', { body: { filter, token: preview.data?.token ?? '' } })),
  })
  const job = useJob(start.data)
  const [erasing, setErasing] = useState(false)
  const end = () => {
    close()
    void client.invalidateQueries({ queryKey: ['retained'] })
    void client.invalidateQueries({ queryKey: ['deletions'] })
  }
  if (erasing) {
    return <EraseDialog filter={filter} close={end} />
  }
  if (start.data) {
    const id = start.data.id
    return (
      <Modal
        title="Delete retained messages"
        action="Close"
        closes
        onSubmit={end}
        onClose={end}
        busy={!job.data?.ended}
      >
        <Progress
          of={start.data}
          cancel={() => api.DELETE('/api/v1/retained/jobs/{id}', { params: { path: { id } } })}
        />
        <p className="muted">You can undo this on this page for 24 hours.</p>
        {job.data?.ended && <EraseOffer filter={filter} erase={() => setErasing(true)} />}
      </Modal>
    )
  }
  const count = preview.data?.count ?? 0
  return (
    <Confirm
      title={`Delete ${preview.data ? plural(count, 'retained message') : 'retained messages'}?`}
      action="Delete"
      disabled={count === 0}
      busy={start.isPending}
      error={start.error}
      onClose={close}
      onConfirm={() => start.mutate()}
    >
      <p>Subscribers are not notified. You can undo this for 24 hours.</p>
      <Loaded of={preview}>{(p) => <Examples of={p.examples} count={p.count} />}</Loaded>
    </Confirm>
  )
}
