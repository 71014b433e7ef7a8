import { useAddress } from '../../app/where'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { JobList } from './joblist'
import { useChosenTenant } from './queries'
import { ThingList } from './thinglist'

export function Things() {
  const [{ part }] = useAddress()
  const tenant = useChosenTenant()
  const jobs = part === 'jobs'
  return (
    <Page title="Things" note={tenant ? `of the tenant ${tenant}` : 'registered devices, their shadows and jobs'} fill>
      <Tabs
        label="Parts of this page"
        of={[
          { name: 'Things', to: '/things', search: { tenant }, current: !jobs },
          { name: 'Jobs', to: '/things', search: { tenant, part: 'jobs' }, current: jobs },
        ]}
      />
      {jobs ? <JobList key={tenant} /> : <ThingList key={tenant} />}
    </Page>
  )
}
