import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { isFrom } from '../clients/lastvalues'
import { useMounts } from '../clients/twins'
import { KeepHistory } from '../streams/keephistory'
import { usePublished } from '../streams/past'
import { overlapping, useSources, type Source } from '../streams/queries'
import { SourceLinks } from '../streams/sourcelinks'
import { StoredMessage } from '../streams/storedmessage'
import { MessageList } from '../topics/messagelist'
import type { Came } from '../topics/messages'

// Published lists the newest messages of a client that streams have kept.
export function Published({ id, mount }: { id: string; mount?: string }) {
  const mayRead = useMay('payloads:read')
  const filter = mount?.endsWith('/') ? mount + '#' : '#'
  const all = useSources(filter)
  if (!mayRead || !all || id === '') {
    return null
  }
  const streams = overlapping(all, filter)
  if (streams.length === 0) {
    return (
      <Panel title="Published">
        <div className="panel-body tools muted">
          With a history, the messages of this client are listed here.
          <KeepHistory filter={filter}>Keep history of all topics</KeepHistory>
        </div>
      </Panel>
    )
  }
  return <PublishedMessages key={id} streams={streams} client={id} mount={mount} filter={filter} />
}

type Props = { streams: Source[]; client: string; mount?: string; filter: string }

function PublishedMessages({ streams, client, mount, filter }: Props) {
  const found = usePublished(streams, client, filter)
  const twinMounts = useMounts([client])?.get(client)
  const own = found.data?.filter((m) => isFrom(m.topic, mount, twinMounts))
  const [chosen, setChosen] = useState<Came>()
  return (
    <Panel
      title="Published"
      aside={
        <Button kind="quiet" busy={found.isFetching} onClick={() => void found.refetch()}>
          Refresh
        </Button>
      }
    >
      <p className="panel-body history-note muted break">
        {own?.length === 0 ? 'No recent message of this client was found.' : 'The newest messages in the history.'}{' '}
        Search and export:
        <SourceLinks of={streams} filter={filter} client={client} />
      </p>
      <Loaded of={found}>{() => <MessageList all={own ?? []} chosen={chosen} withTopics choose={setChosen} />}</Loaded>
      {chosen && (
        <div className="panel-body">
          <Link className="mono break" to="/topics" search={{ topic: chosen.topic }}>
            {chosen.topic}
          </Link>
          <StoredMessage of={chosen} />
        </div>
      )}
    </Panel>
  )
}
