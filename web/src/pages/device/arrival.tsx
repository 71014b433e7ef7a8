import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useLive, type TappedMessage } from '../../api/live'
import { fromBase64, preview } from '../../format/payload'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { entriesOf, fetchMessages, messageOf } from '../streams/entries'
import { overlapping, useReadableStreams } from '../streams/queries'
import { progressOf } from './progress'

type Device = Schemas['AddedDevice']

const pollInterval = 1500 // ms

// useFirstMessage returns the first message below the name of a device. People paste the snippet
// in another tab, and a hidden tab gets no live messages, so it also looks into a history.
function useFirstMessage(device: Device): TappedMessage | undefined {
  const filter = device.name + '/#'
  const [live, setLive] = useState<TappedMessage>()
  useLive(live ? '' : `tap:${filter}`, 'tap', (e) => {
    if (e.filter === filter) {
      setLive((first) => first ?? e.messages?.[0])
    }
  })
  const stream = overlapping(useReadableStreams(), filter)[0]?.name ?? ''
  const stored = useQuery({
    queryKey: ['first message', device.name, device.created, stream],
    enabled: stream !== '' && !live,
    queryFn: async ({ signal }) => {
      const page = await fetchMessages(stream, { filter, from: device.created, limit: 1 }, signal)
      const [first] = entriesOf(page.text)
      return first ? messageOf(stream, first) : null
    },
    refetchInterval: (query) => !query.state.data && pollInterval,
  })
  return stored.data ?? live
}

// Arrival waits for a new device, and shows its first message, or what keeps it from sending one.
export function Arrival({ device }: { device: Device }) {
  const message = useFirstMessage(device)
  const events = useQuery({
    queryKey: ['device events', device.name, device.created],
    queryFn: () => {
      const query = { from: device.created, event: ['connected', 'refused', 'denied'], limit: 500 }
      return body(api.GET('/api/v1/timeline', { params: { query } }))
    },
    enabled: !message,
    refetchInterval: pollInterval,
  })
  const progress = progressOf(device.name, events.data?.items ?? [])
  return (
    <Panel className="arrival">
      <div role="status" className="stack">
        {message ? (
          <>
            <State kind="on">
              <b>The first message has arrived</b>
            </State>
            <p className="mono break">
              <span className="muted">{message.topic}</span> {preview(fromBase64(message.payload))}
            </p>
          </>
        ) : (
          <>
            <State kind={progress.trouble ? 'bad' : 'waits'}>
              <b>{progress.title}</b>
            </State>
            {progress.detail && (
              <p className="break">
                {progress.detail} <ManualLink page="guides/device.md#if-no-message-arrives">What to do</ManualLink>
              </p>
            )}
          </>
        )}
      </div>
      {message && (
        <Link className="button main" to="/topics" search={{ topic: message.topic }}>
          Show its values
        </Link>
      )}
    </Panel>
  )
}
