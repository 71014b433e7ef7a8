import { useAddress } from '../../app/where'
import { Button } from '../../ui/button'
import { KeepHistory } from '../streams/keephistory'
import { covering, useReadableStreams, useStreams } from '../streams/queries'

// HistoryActions offers a history of all topics, and rewinding if there is any stream.
export function HistoryActions() {
  const [, setSearch] = useAddress()
  const streams = useStreams().data?.items
  const readable = useReadableStreams()
  return (
    <>
      {streams && covering(streams, '#').length === 0 && (
        <KeepHistory filter="#">Keep history of all topics</KeepHistory>
      )}
      {readable.length > 0 && <Button onClick={() => setSearch({ at: new Date().toISOString() })}>Rewind</Button>}
    </>
  )
}
