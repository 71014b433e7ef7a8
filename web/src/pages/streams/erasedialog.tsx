import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { plural } from '../../format/number'
import { Examples } from '../../jobs/job'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Modal } from '../../ui/modal'
import { countOf, followPages, isUnfinished, maxTopics, type Erasure } from './erasure'

// useMayErase reports whether the operator has both scopes of an erasure.
export function useMayErase(): boolean {
  const mayDeleteStreams = useMay('flows:write')
  const mayDeleteRetained = useMay('retained:write')
  return mayDeleteStreams && mayDeleteRetained
}

// previewPage returns the function that asks for one page of the preview of an erasure.
export const previewPage = (filter: string, tenant: string | undefined, signal: AbortSignal) => (cursor?: string) =>
  body(api.POST('/api/v1/erasures/preview', { params: { query: { tenant } }, body: { filter, cursor }, signal }))

type Props = { filter?: string; tenant?: string; close: () => void }

// EraseDialog erases the messages of a filter from all streams. It asks for the filter unless it gets one.
export function EraseDialog({ filter: given, tenant, close }: Props) {
  const [typed, setTyped] = useState('')
  const [filter, setFilter] = useState(given)
  if (filter !== undefined) {
    return <ConfirmErasure filter={filter} tenant={tenant} close={close} />
  }
  return (
    <Modal title="Erase messages" action="Preview" onSubmit={() => setFilter(typed)} onClose={close}>
      <p>
        This <ManualLink page="streams.md#erasing-messages">erases</ManualLink> the messages of some topics from all
        streams and histories. You see them first.
      </p>
      <Field label="Topic filter">
        <input
          className="mono"
          required
          placeholder="home/door/code"
          value={typed}
          onChange={(e) => setTyped(e.target.value)}
        />
      </Field>
    </Modal>
  )
}

function ConfirmErasure({ filter, tenant, close }: Props & { filter: string }) {
  const client = useQueryClient()
  const preview = useQuery({
    queryKey: ['preview', 'erasure', filter, tenant],
    queryFn: ({ signal }) => followPages(previewPage(filter, tenant, signal)),
    gcTime: 0,
    staleTime: Infinity,
    retry: false,
  })
  const erase = useMutation({
    mutationFn: () =>
      followPages((cursor) =>
        body(api.POST('/api/v1/erasures', { params: { query: { tenant } }, body: { filter, cursor } })),
      ),
    // Other pages keep messages that they have loaded, and would show them again.
    onSettled: () => {
      client.removeQueries({ type: 'inactive' })
      void client.invalidateQueries({ predicate: (q) => q.queryKey[0] !== 'preview' })
    },
  })
  if (erase.data) {
    const erased = `Erased ${plural(countOf(erase.data), 'message')}`
    const title = isUnfinished(erase.data) ? `${erased}, but not all` : erased
    return (
      <Modal title={title} action="Close" closes onSubmit={close} onClose={close}>
        <Holders of={erase.data} />
      </Modal>
    )
  }
  const count = preview.data ? countOf(preview.data) : 0
  return (
    <Confirm
      title={`Erase ${preview.data ? plural(count, 'message') : 'messages'}?`}
      action="Erase"
      disabled={count === 0 || erase.isPending}
      busy={erase.isPending}
      error={erase.error}
      onClose={() => !erase.isPending && close()}
      onConfirm={() => erase.mutate()}
    >
      <p>
        This erases the messages of <span className="mono break">{filter}</span> from all streams and histories, and
        cannot be undone. Keep this page open until it has ended.
      </p>
      <Loaded of={preview}>
        {(p) => (
          <>
            <Holders of={p} />
            {p.topics.length > 0 && <p>{p.topics.length === maxTopics ? 'The first topics:' : 'Topics:'}</p>}
            {p.topics.length > 0 && <Examples of={p.topics} count={0} />}
          </>
        )}
      </Loaded>
    </Confirm>
  )
}

function Holders({ of }: { of: Erasure }) {
  return (
    <>
      <ul>
        {of.holders.map((h) => (
          <li key={`${h.kind} ${h.name}`} className="break">
            {h.kind === 'undo' ? 'The undo of a deletion of retained messages' : `The stream ${h.name}`}:{' '}
            {plural(h.messages, 'message')}
            {h.error && <p className="bad">It may have more: {h.error}</p>}
          </li>
        ))}
      </ul>
      {of.retained && <p className="warn">The filter also matches retained messages, which stay.</p>}
    </>
  )
}
