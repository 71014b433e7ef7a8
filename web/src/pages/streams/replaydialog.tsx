import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, type Schemas } from '../../api/client'
import { useAddress } from '../../app/where'
import { Field } from '../../ui/field'
import { ManualLink } from '../../ui/manuallink'
import { Modal } from '../../ui/modal'
import { TimeField } from '../../ui/timefield'
import { named, useRefresh } from './queries'

type Request = Schemas['NewReplay']

// ReplayDialog starts a replay. It suggests the topic filter and the range of the page's search.
export function ReplayDialog({ name, tenant, close }: { name: string; tenant?: string; close: () => void }) {
  const [{ filter, from, to }] = useAddress()
  const refresh = useRefresh('replays')
  const [request, setRequest] = useState<Request>({ prefix: 'replay/', filter, from, to, speed: 1 })
  const change = (changes: Partial<Request>) => setRequest({ ...request, ...changes })
  const start = useMutation({
    mutationFn: () => api.POST('/api/v1/streams/{name}/replay', { ...named(name, tenant), body: request }),
    onSuccess: async () => {
      await refresh()
      close()
    },
  })
  return (
    <Modal
      title={`Replay ${name}`}
      action="Start"
      wide
      busy={start.isPending}
      error={start.error}
      onSubmit={() => start.mutate()}
      onClose={close}
    >
      <p>
        A <ManualLink page="streams-replay.md#replay">replay</ManualLink> publishes the messages again, with a prefix in
        front of each topic.
      </p>
      <div className="form with-times">
        <Field label="Prefix">
          <input
            className="mono"
            required
            value={request.prefix}
            onChange={(e) => change({ prefix: e.target.value })}
          />
        </Field>
        <Field label="Topic filter">
          <input
            className="mono"
            placeholder="all topics"
            value={request.filter ?? ''}
            onChange={(e) => change({ filter: e.target.value || undefined })}
          />
        </Field>
        <TimeField label="From" value={request.from ?? ''} onChange={(time) => change({ from: time || undefined })} />
        <TimeField label="To" value={request.to ?? ''} onChange={(time) => change({ to: time || undefined })} />
        <Field label="Speed" help="A subscriber that cannot follow loses messages">
          <select value={request.speed} onChange={(e) => change({ speed: Number(e.target.value) })}>
            <option value={1}>The original pace</option>
            {[10, 60, 1000].map((factor) => (
              <option key={factor} value={factor}>
                {factor} times as fast
              </option>
            ))}
            <option value={0}>As fast as possible</option>
          </select>
        </Field>
      </div>
    </Modal>
  )
}
