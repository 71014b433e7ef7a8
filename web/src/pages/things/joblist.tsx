import { useNavigate } from '@tanstack/react-router'
import { api, body, type Schemas } from '../../api/client'
import { usePaging } from '../../api/paging'
import { Count } from '../../ui/count'
import { Empty } from '../../ui/empty'
import type { Column } from '../../ui/grid'
import { Paged } from '../../ui/paged'
import { IdLink } from './links'
import { UnlessOff } from './off'
import { failuresOf, Progress } from './progress'
import { useChosenTenant } from './queries'
import { Ago, Status } from './states'

type Job = Schemas['ThingJob']

const columns: readonly Column<Job>[] = [
  {
    id: 'id',
    title: 'Job',
    width: 'minmax(140px, 1fr)',
    phone: 'title',
    cell: (j) => <IdLink to="/things/job" id={j.id} />,
  },
  { id: 'status', title: 'Status', width: '160px', phone: 'note', cell: (j) => <Status of={j.status} /> },
  { id: 'progress', title: 'Progress', width: 'minmax(200px, 1fr)', phone: 'value', cell: (j) => <Progress of={j} /> },
  { id: 'failures', title: 'Failures', width: '80px', number: true, cell: (j) => <Count of={failuresOf(j)} loss /> },
  {
    id: 'created',
    title: 'Created',
    width: '110px',
    number: true,
    phone: 'extra',
    cell: (j) => <Ago of={j.created} />,
  },
  {
    id: 'description',
    title: 'Description',
    width: 'minmax(100px, 1.2fr)',
    cell: (j) => (
      <span className="muted" title={j.description}>
        {j.description}
      </span>
    ),
  },
]

export function JobList() {
  const navigate = useNavigate()
  const tenant = useChosenTenant()
  const list = usePaging<Job>({
    name: ['thing-jobs', tenant],
    load: (after) => body(api.GET('/api/v1/thing-jobs', { params: { query: { tenant, after } } })),
    keyOf: (j) => j.id,
  })
  return (
    <UnlessOff error={list.error}>
      <Paged
        label="Jobs"
        of={list}
        columns={columns}
        open={(j) => void navigate({ to: '/things/job', search: { id: j.id, tenant } })}
        empty={
          <Empty title="No jobs">
            <p>
              A job sends a task, such as a firmware update, to things. Create one with <code>aws iot create-job</code>.
            </p>
          </Empty>
        }
      />
    </UnlessOff>
  )
}
