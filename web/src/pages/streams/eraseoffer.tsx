import { useQuery } from '@tanstack/react-query'
import { Button } from '../../ui/button'
import { previewPage, useMayErase } from './erasedialog'
import { followPages, streamOf, isUnfinished } from './erasure'

// EraseOffer says so if a stream still has messages of a filter whose retained messages are deleted.
export function EraseOffer({ filter, erase }: { filter: string; erase: () => void }) {
  const mayErase = useMayErase()
  const found = useQuery({
    queryKey: ['preview', 'erasure offer', filter],
    queryFn: ({ signal }) => followPages(previewPage(filter, undefined, signal), (sum) => !streamOf(sum)),
    gcTime: 0,
    staleTime: Infinity,
    retry: false,
  })
  if (found.isPending) {
    return <p className="muted">Searching the streams for copies…</p>
  }
  const stream = found.data && streamOf(found.data)
  if (found.data && !stream && !isUnfinished(found.data)) {
    return null
  }
  return (
    <div className="tools">
      <span className="warn break">
        {stream ? `The stream ${stream} still has` : 'A stream may still have'} messages of these topics.
        {!mayErase && ' An admin can erase them on the page Streams.'}
      </span>
      {mayErase && (
        <Button className="right" onClick={erase}>
          Erase from all streams
        </Button>
      )}
    </div>
  )
}
