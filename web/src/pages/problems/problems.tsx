import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { Findings } from './findings'
import { History } from './history'
import { NotifyMe } from './notifyme'
import { Timeline } from './timeline'

export function Problems() {
  const [{ part }] = useAddress()
  const mayWriteFlows = useMay('flows:write')
  return (
    <Page title="Problems" note="what needs attention" actions={mayWriteFlows && <NotifyMe />}>
      <Tabs
        label="Parts of this page"
        of={[
          { name: 'Current', to: '/problems', current: part !== 'events' && part !== 'history' },
          { name: 'History', to: '/problems', search: { part: 'history' }, current: part === 'history' },
          { name: 'All events', to: '/problems', search: { part: 'events' }, current: part === 'events' },
        ]}
      />
      {part === 'events' ? <Timeline /> : part === 'history' ? <History /> : <Findings />}
    </Page>
  )
}
