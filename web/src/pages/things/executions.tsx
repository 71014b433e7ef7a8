import { useNavigate } from '@tanstack/react-router'
import { api, body, type Schemas } from '../../api/client'
import { usePaging } from '../../api/paging'
import { useAddress } from '../../app/where'
import { exact } from '../../format/number'
import { Chip } from '../../ui/chip'
import { Empty } from '../../ui/empty'
import type { Column } from '../../ui/grid'
import { Paged } from '../../ui/paged'
import { IdLink } from './links'
import { Progress, totalOf } from './progress'
import { useChosenTenant } from './queries'
import { Ago, pairsOf, Status, wordsOf } from './states'

type Execution = Schemas['JobExecution']

const statuses: readonly Execution['status'][] = [
  'QUEUED',
  'IN_PROGRESS',
  'SUCCEEDED',
  'FAILED',
  'REJECTED',
  'TIMED_OUT',
  'CANCELED',
  'REMOVED',
]

const columns: readonly Column<Execution>[] = [
  {
    id: 'thing',
    title: 'Thing',
    width: 'minmax(160px, 1fr)',
    phone: 'title',
    cell: (e) => <IdLink to="/things/thing" id={e.thing} />,
  },
  { id: 'status', title: 'Status', width: '130px', phone: 'note', cell: (e) => <Status of={e.status} /> },
  { id: 'attempt', title: 'Attempt', width: '80px', number: true, cell: (e) => e.attempt },
  {
    id: 'updated',
    title: 'Updated',
    width: '110px',
    number: true,
    phone: 'value',
    cell: (e) => <Ago of={e.updated} />,
  },
  {
    id: 'details',
    title: 'Details',
    width: 'minmax(120px, 2fr)',
    cell: (e) => (
      <span className="muted" title={pairsOf(e.details)}>
        {pairsOf(e.details)}
      </span>
    ),
  },
]

// Executions has a job's counts by status, and its things.
export function Executions({ of: job }: { of: Schemas['ThingJob'] }) {
  const [search, setSearch] = useAddress()
  const navigate = useNavigate()
  const tenant = useChosenTenant()
  const status = statuses.find((s) => s === search.status)
  const list = usePaging<Execution>({
    name: ['executions', tenant, job.id, status],
    load: (after) =>
      body(
        api.GET('/api/v1/thing-jobs/{id}/executions', {
          params: { path: { id: job.id }, query: { tenant, status, after } },
        }),
      ),
    keyOf: (e) => e.thing,
  })
  return (
    <>
      <Progress of={job} />
      <div className="tools">
        <Chip on={!status} count={exact(totalOf(job))} onClick={() => setSearch({ status: '' })}>
          All
        </Chip>
        {statuses.map((s) => (
          <Chip key={s} on={s === status} count={exact(job.counts[s] ?? 0)} onClick={() => setSearch({ status: s })}>
            {wordsOf(s)}
          </Chip>
        ))}
      </div>
      <Paged
        label="Things of the job"
        of={list}
        columns={columns}
        open={(e) => void navigate({ to: '/things/thing', search: { id: e.thing, tenant } })}
        empty={<Empty title={status ? 'No things with this status' : 'No thing has this job'} />}
      />
    </>
  )
}
