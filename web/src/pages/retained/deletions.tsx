import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useCallback } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { plural, secondsSince, span } from '../../format/number'
import { Progress } from '../../jobs/progress'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { sayError } from '../../ui/toast'

// Deletions shows the newest deletion that can be undone.
export function Deletions() {
  const may = useMay('retained:write')
  const client = useQueryClient()
  const found = useQuery({
    queryKey: ['deletions'],
    queryFn: () => body(api.GET('/api/v1/retained/deletions')),
    enabled: may,
  })
  const undo = useMutation({
    mutationFn: (id: string) => body(api.POST('/api/v1/retained/deletions/{id}/undo', { params: { path: { id } } })),
    onError: sayError,
  })
  const again = useCallback(() => {
    void client.invalidateQueries({ queryKey: ['deletions'] })
    void client.invalidateQueries({ queryKey: ['retained'] })
  }, [client])
  if (undo.data) {
    const id = undo.data.id
    return (
      <Panel>
        <div className="panel-body">
          <Progress
            of={undo.data}
            onEnd={again}
            cancel={() => api.DELETE('/api/v1/retained/jobs/{id}', { params: { path: { id } } })}
          />
        </div>
      </Panel>
    )
  }
  const newest = found.data?.items.toSorted((a, b) => (a.at < b.at ? 1 : -1))[0]
  if (!newest) {
    return null
  }
  return (
    <Panel className="panel-head">
      <span>
        {plural(newest.messages, 'message')} matching <span className="mono break">{newest.filter}</span> deleted by{' '}
        {newest.by} {span(secondsSince(newest.at))} ago
      </span>
      <Button busy={undo.isPending} onClick={() => undo.mutate(newest.id)}>
        Undo
      </Button>
    </Panel>
  )
}
