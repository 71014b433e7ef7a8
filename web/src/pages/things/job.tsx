import { useQuery } from '@tanstack/react-query'
import { api, body, Problem, type Schemas } from '../../api/client'
import { useAddress } from '../../app/where'
import { dateAndTime } from '../../format/number'
import { pretty } from '../../format/payload'
import { Empty } from '../../ui/empty'
import { Facts } from '../../ui/facts'
import { Lines } from '../../ui/lines'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Tabs } from '../../ui/tabs'
import { Executions } from './executions'
import { UnlessOff } from './off'
import { useChosenTenant, useInterval } from './queries'
import { Status, wordsOf } from './states'

function Details({ of: job }: { of: Schemas['ThingJob'] }) {
  return (
    <>
      <Panel title="Job">
        <Facts
          of={[
            ['Description', job.description],
            ['Targets', job.targets.join(', ')],
            ['Selection', wordsOf(job.selection)],
            ['Created', dateAndTime(job.created)],
            ['Updated', dateAndTime(job.updated)],
            ['Comment', job.comment],
          ]}
        />
      </Panel>
      {job.document && (
        <Panel title="Document">
          <div className="panel-body">
            <Lines text={pretty(job.document) ?? job.document} what="the job document" />
          </div>
        </Panel>
      )}
    </>
  )
}

export function JobPage() {
  const [{ id = '', part }] = useAddress()
  const tenant = useChosenTenant()
  const details = part === 'details'
  const found = useQuery({
    queryKey: ['thing-job', tenant, id],
    queryFn: () => body(api.GET('/api/v1/thing-jobs/{id}', { params: { path: { id }, query: { tenant } } })),
    refetchInterval: useInterval(),
  })
  if (Problem.is(found.error, 'resource_not_found')) {
    return (
      <Page title={id}>
        <Panel>
          <Empty title="No such job" />
        </Panel>
      </Page>
    )
  }
  return (
    <Page
      title={<span className="mono">{id}</span>}
      note={found.data && <Status of={found.data.status} />}
      fill={!details}
    >
      <UnlessOff error={found.error}>
        <Tabs
          label="Parts of this page"
          of={[
            { name: 'Progress', to: '/things/job', search: { id, tenant }, current: !details },
            { name: 'Details', to: '/things/job', search: { id, tenant, part: 'details' }, current: details },
          ]}
        />
        <Loaded of={found}>{(job) => (details ? <Details of={job} /> : <Executions key={id} of={job} />)}</Loaded>
      </UnlessOff>
    </Page>
  )
}
