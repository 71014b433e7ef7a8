import { useQuery, useMutation } from '@tanstack/react-query'
import { useEffect } from 'react'
import { type Schemas, body, api } from '../api/client'
import { exact } from '../format/number'
import { Button } from '../ui/button'
import { Bar } from '../ui/bar'

type Job = Schemas['Job']
const often = 500 // ms

// useJob follows a job until it has ended.
export function useJob(begun: Job | undefined) {
  return useQuery({
    queryKey: ['job', begun?.id],
    queryFn: () => body(api.GET('/api/v1/jobs/{id}', { params: { path: { id: begun?.id ?? '' } } })),
    initialData: begun,
    enabled: begun !== undefined,
    refetchInterval: (q) => (q.state.data?.ended ? false : often),
  })
}

type ProgressProps = { of: Job; cancel: () => Promise<unknown>; onEnd?: () => void }

// Progress shows how far a job is.
export function Progress({ of: begun, cancel, onEnd }: ProgressProps) {
  const job = useJob(begun).data ?? begun
  const ended = job.ended !== undefined
  useEffect(() => {
    if (ended) {
      onEnd?.()
    }
  }, [ended, onEnd])
  const stop = useMutation({ mutationFn: cancel })
  const left = job.skipped + job.failed
  return (
    <div className="job" role="status">
      <div className="tools">
        <span>
          {job.ended ? 'Done' : 'In progress'}: {exact(job.done)} of {exact(job.total)}
          {left > 0 && (
            <span className="muted">
              , {exact(job.skipped)} skipped, {exact(job.failed)} failed
            </span>
          )}
        </span>
        {!job.ended && (
          <Button className="right" busy={stop.isPending} onClick={() => stop.mutate()}>
            Cancel
          </Button>
        )}
      </div>
      <Bar part={job.total > 0 ? job.done / job.total : 1} />
      {job.error && <p className="bad">{job.error}</p>}
      {job.errors.length > 0 && (
        <ul className="muted">
          {job.errors.slice(0, 5).map((e) => (
            <li key={e.name} className="break">
              {e.name}: {e.error}
            </li>
          ))}
        </ul>
      )}
    </div>
  )
}
