import { Link } from '@tanstack/react-router'
import { useMay, useTenant } from '../../app/session'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Connectors } from './connectors'
import { Health } from './health'
import { useFlows } from './queries'
import { SchemaList } from './schemas'
import { Validations } from './validations'

export function Flows() {
  const found = useFlows()
  const writes = useMay('flows:write')
  const reads = useMay('config:read')
  const own = useTenant()
  return (
    <Page
      title="Flows"
      note="process messages with SQL and send them to other systems"
      actions={
        writes && (
          <Link className="button main" to="/flows/flow">
            New flow
          </Link>
        )
      }
    >
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Panel>
              <Empty title="No flows">
                <p>
                  A flow selects and transforms messages, and sends the results to a database, a message queue or a
                  webhook.
                </p>
              </Empty>
            </Panel>
          ) : (
            items.map((f) => (
              <Health
                key={f.name}
                flow={f}
                title={
                  reads ? (
                    <Link to="/flows/flow" search={{ name: f.name }}>
                      {f.name}
                    </Link>
                  ) : (
                    f.name
                  )
                }
              />
            ))
          )
        }
      </Loaded>
      {reads && <Connectors />}
      {reads && !own && <SchemaList />}
      {reads && !own && <Validations />}
    </Page>
  )
}
