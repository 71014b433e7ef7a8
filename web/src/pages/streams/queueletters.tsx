import { api, body } from '../../api/client'
import { DeadLetters } from './deadletters'
import { named } from './queries'

export function QueueLetters({ name, tenant }: { name: string; tenant?: string }) {
  const path = { name }
  return (
    <DeadLetters
      title="Dead letters"
      queryKey={['queues', tenant, name]}
      hasAttempts
      lossText="No member will get their messages."
      list={(after) =>
        body(api.GET('/api/v1/queues/{name}/dead-letters', { params: { path, query: { tenant, after } } }))
      }
      retry={(id) =>
        body(api.POST('/api/v1/queues/{name}/dead-letters/retry', { params: { path, query: { tenant, id } } }))
      }
      removeAll={() => body(api.DELETE('/api/v1/queues/{name}/dead-letters', named(name, tenant)))}
    />
  )
}
