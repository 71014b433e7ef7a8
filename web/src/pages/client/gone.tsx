import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useTenant } from '../../app/session'
import { Events } from '../../events/events'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Facts } from '../../ui/facts'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { useClientActs } from '../clients/acts'
import { ClientState } from '../clients/columns'
import { Refused } from '../clients/refused'
import { tenantAt } from '../tenants/mount'
import { ThingOfClient } from '../things/links'
import { LastValues } from './lastvalues'
import { Left } from './left'
import { Published } from './published'

// GonePage is the page of a client that has no session. The broker may never have seen it.
export function GonePage({ id, mount }: { id: string; mount?: string }) {
  const own = useTenant()
  const tenant = tenantAt(mount)
  const { actions, dialog } = useClientActs()
  const found = useQuery({
    queryKey: ['clients', 'gone', id, tenant],
    queryFn: () => body(api.GET('/api/v1/clients', { params: { query: { id: [id], tenant, include: 'all' } } })),
    refetchInterval: 5000,
  })
  const c = found.data?.items.find((row) => row.gone && (row.mount_point ?? '') === (mount ?? ''))
  return (
    <Page
      title={<span className="mono">{id}</span>}
      note={c && <ClientState of={c} />}
      actions={
        <>
          <ThingOfClient id={id} mount={mount} />
          {c &&
            actions(c).map((a) => (
              <Button key={a.label} disabled={a.disabled} onClick={a.act}>
                {a.label}
              </Button>
            ))}
        </>
      }
    >
      {c && <Left of={c} />}
      <Refused client={id} tenant={tenant} />
      {c ? (
        <Panel title="No session">
          <Facts
            of={[
              ['Subscriptions and queue', 'The broker keeps none for this client.'],
              ['Counted as offline', c.one_time && 'No, because it has connected only once, like a command.'],
              ['User', c.user],
              ['Last address', c.address],
              ['Listener', c.listener],
            ]}
          />
        </Panel>
      ) : (
        <Panel>
          <Empty title="No session">
            The client is not connected, and the broker keeps no subscriptions or messages for it.
          </Empty>
        </Panel>
      )}
      <LastValues id={id} mount={mount} />
      <Published id={id} mount={mount} />
      {!own && (
        <Panel title="Timeline">
          <Events filter={{ client: id, tenant }} />
        </Panel>
      )}
      {dialog}
    </Page>
  )
}
