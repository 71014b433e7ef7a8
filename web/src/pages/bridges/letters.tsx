import { api, body } from '../../api/client'
import { DeadLetters } from '../streams/deadletters'

export function BridgeLetters({ name }: { name: string }) {
  const path = { id: name }
  return (
    <DeadLetters
      title={`Dead letters of ${name}`}
      queryKey={['bridges', name]}
      lossText="Their messages will never reach the remote broker."
      list={(after) => body(api.GET('/api/v1/bridges/{id}/dead-letters', { params: { path, query: { after } } }))}
      retry={(letter) =>
        body(api.POST('/api/v1/bridges/{id}/dead-letters/retry', { params: { path, query: { letter } } }))
      }
      removeAll={() => body(api.DELETE('/api/v1/bridges/{id}/dead-letters', { params: { path } }))}
    />
  )
}
