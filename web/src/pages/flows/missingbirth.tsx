import { useMutation } from '@tanstack/react-query'
import { told } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { requestRebirth } from './rebirth'

// MissingBirth explains that a Sparkplug birth is not known, and offers to ask for it.
export function MissingBirth({ topic }: { topic: string }) {
  const mayPublish = useMay('publish')
  const request = useMutation({ mutationFn: () => requestRebirth(topic) })
  return (
    <div className="panel-body stack">
      <p className="warn break">
        The broker does not know the birth on <span className="mono">{topic}</span>, which has the names and datatypes
        of the metrics. Until the edge node publishes it again, <code>spb_decode</code> makes such messages dead
        letters.
      </p>
      {mayPublish ? (
        <div className="tools">
          <Button busy={request.isPending} onClick={() => request.mutate()}>
            Request a rebirth
          </Button>
          <span role="status">{request.isSuccess && 'The request was sent. Test again.'}</span>
        </div>
      ) : (
        <p className="muted">
          Restart the edge node or request a rebirth in your host application, and then test again.
        </p>
      )}
      {request.error && (
        <p className="bad" role="alert">
          {told(request.error)}
        </p>
      )}
    </div>
  )
}
