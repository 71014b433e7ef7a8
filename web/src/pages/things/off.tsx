import type { ReactNode } from 'react'
import { Problem } from '../../api/client'
import { Empty } from '../../ui/empty'
import { Panel } from '../../ui/panel'

// UnlessOff shows its children, or how to enable things if the error says that they are off.
export function UnlessOff({ error, children }: { error: unknown; children: ReactNode }) {
  return !Problem.is(error, 'things_off') ? (
    children
  ) : (
    <Panel>
      <Empty title="Things are disabled">
        <p>
          Things have the registry, shadows, policies and jobs of AWS IoT Core. To enable them, add this line to
          unio.conf and restart the broker:
        </p>
        <code>things true</code>
      </Empty>
    </Panel>
  )
}
