import { useState } from 'react'
import { useNow } from '../../api/history'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Button } from '../../ui/button'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { CheckText } from './check'
import { Export } from './export'
import { Options } from './options'
import { Reload } from './reload'

// Settings shows the configuration in force. The file is changed with an editor; here it is checked
// and used.
export function Settings() {
  const [{ part }] = useAddress()
  const may = useMay('config:write')
  const [reloading, setReloading] = useState(false)
  const stores = useNow().store_size_bytes !== undefined
  return (
    <Page
      title="Settings"
      note="the active configuration and its sources"
      actions={
        may && (
          <>
            {stores && (
              <a className="button" href="./api/v1/backup" download>
                Download backup
              </a>
            )}
            <Button onClick={() => setReloading(true)}>Reload</Button>
          </>
        )
      }
    >
      <Tabs
        label="Parts of this page"
        of={[
          { name: 'Active', to: '/settings', current: part !== 'check' && part !== 'export' },
          { name: 'Check a configuration', to: '/settings', search: { part: 'check' }, current: part === 'check' },
          ...(may ? [{ name: 'Export', to: '/settings', search: { part: 'export' }, current: part === 'export' }] : []),
        ]}
      />
      {part === 'check' ? <CheckText /> : part === 'export' ? <Export /> : <Options />}
      {reloading && <Reload close={() => setReloading(false)} />}
    </Page>
  )
}
