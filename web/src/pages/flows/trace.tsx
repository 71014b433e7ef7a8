import { useMutation } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { named } from './queries'
import { Steps } from './steps'

export function Trace({ name }: { name: string }) {
  const run = useMutation({ mutationFn: () => body(api.GET('/api/v1/flows/{id}/trace', named(name))) })
  return (
    <Panel
      title="Live trace"
      aside={
        <Button busy={run.isPending} onClick={() => run.mutate()}>
          Trace actions
        </Button>
      }
    >
      <Steps label="Action results" all={run.data?.items} error={run.error} />
    </Panel>
  )
}
