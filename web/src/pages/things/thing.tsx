import { Link } from '@tanstack/react-router'
import { Problem, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Empty } from '../../ui/empty'
import { Facts } from '../../ui/facts'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { mountOf } from '../tenants/mount'
import { IdLink } from './links'
import { UnlessOff } from './off'
import { useChosenTenant, useInterval, useThing } from './queries'
import { Rights } from './rights'
import { Shadows } from './shadows'
import { Ago, Connectivity, pairsOf, Status } from './states'

function Jobs({ of }: { of: readonly Schemas['JobExecution'][] }) {
  return (
    <Panel title="Jobs">
      {of.length === 0 ? (
        <p className="panel-body faint">No jobs.</p>
      ) : (
        <Table label="Jobs" head={['Job', 'Status', 'Attempt', 'Updated', 'Details']}>
          {of.map((e) => (
            <tr key={e.job}>
              <td className="break">
                <IdLink to="/things/job" id={e.job} />
              </td>
              <td>
                <Status of={e.status} />
              </td>
              <td>{e.attempt}</td>
              <td>
                <Ago of={e.updated} />
              </td>
              <td className="break muted">{pairsOf(e.details)}</td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  )
}

export function ThingPage() {
  const [{ id = '' }] = useAddress()
  const tenant = useChosenTenant()
  const readsShadows = useMay('payloads:read')
  const readsAccess = useMay('access:read')
  const found = useThing(id, tenant, { refetchInterval: useInterval() })
  if (Problem.is(found.error, 'resource_not_found')) {
    return (
      <Page title={id}>
        <Panel>
          <Empty title="No such thing" />
        </Panel>
      </Page>
    )
  }
  return (
    <Page
      title={<span className="mono">{id}</span>}
      note={found.data && <Connectivity of={found.data} />}
      actions={
        found.data && (
          <Link className="button" to="/clients/client" search={{ id, mount: mountOf(tenant) }}>
            Client
          </Link>
        )
      }
    >
      <UnlessOff error={found.error}>
        <Loaded of={found}>
          {(t) => (
            <>
              <Panel title="Registry">
                {t.registered ? (
                  <Facts
                    of={[
                      ['Tenant', tenant],
                      ['Type', t.type],
                      ['Groups', t.groups?.join(', ')],
                      ['Attributes', pairsOf(t.attributes)],
                      ['Version', t.version],
                    ]}
                  />
                ) : (
                  <p className="panel-body faint">This thing is not registered. It has only shadows.</p>
                )}
              </Panel>
              {readsShadows ? (
                <Shadows key={id} of={t} />
              ) : (
                <Panel title="Shadows">
                  <p className="panel-body faint">Reading shadows requires the scope payloads:read.</p>
                </Panel>
              )}
              <Jobs of={t.jobs} />
              {readsAccess && <Rights of={t} />}
            </>
          )}
        </Loaded>
      </UnlessOff>
    </Page>
  )
}
