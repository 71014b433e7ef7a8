import type { Schemas } from '../../api/client'
import { exact } from '../../format/number'
import { Bar } from '../../ui/bar'
import './things.css'

type Job = Schemas['ThingJob']

export const totalOf = (job: Job): number => Object.values(job.counts).reduce((sum, n) => sum + n, 0)

export const failuresOf = ({ counts }: Job): number =>
  (counts.FAILED ?? 0) + (counts.REJECTED ?? 0) + (counts.TIMED_OUT ?? 0)

// Progress shows how many of a job's executions have ended.
export function Progress({ of: job }: { of: Job }) {
  const total = totalOf(job)
  const ended = total - (job.counts.QUEUED ?? 0) - (job.counts.IN_PROGRESS ?? 0)
  return (
    <span className="job-progress">
      <span>
        {exact(ended)} of {exact(total)} ended{job.rolling_out && job.status === 'IN_PROGRESS' && ', rolling out'}
      </span>
      <Bar part={total && ended / total} warn={failuresOf(job) > 0} />
    </span>
  )
}
