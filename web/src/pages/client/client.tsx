import { useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body, Problem, type Schemas } from '../../api/client'
import { useLive } from '../../api/live'
import { useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { Events } from '../../events/events'
import { Button } from '../../ui/button'
import { Actions } from '../../ui/actions'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { useClientActs } from '../clients/acts'
import { ClientState } from '../clients/columns'
import { Refused } from '../clients/refused'
import { tenantAt } from '../tenants/mount'
import { ThingOfClient } from '../things/links'
import { Ask } from './ask'
import { GonePage } from './gone'
import { LastValues } from './lastvalues'
import { Published } from './published'
import { Queue } from './queue'
import { Left } from './left'
import { isSlow, Slow } from './slow'
import { Subscriptions } from './subscriptions'
import { Traffic } from './traffic'
import { Connection } from './connection'
import { Messages } from './messages'

export type Detail = Schemas['ClientDetail']

const shownActs = 2 // as buttons; the others are in a menu

// ClientPage has everything about one client, and what can be done with it.
export function ClientPage() {
  const [search] = useAddress()
  const id = search.id ?? ''
  const own = useTenant()
  const mount = own ? undefined : search.mount
  const tenant = tenantAt(mount)
  const query = { id, mount_point: mount }
  const { actions, dialog } = useClientActs()
  const client = useQueryClient()
  const found = useQuery({
    queryKey: ['client', id, { mount }],
    queryFn: () => body(api.GET('/api/v1/client', { params: { query } })),
    refetchInterval: mount ? 2000 : 10_000, // the stream knows no mount points
  })
  useLive(mount ? '' : `client:${id}`, 'client', (c) => {
    client.setQueryData<Detail>(['client', id, { mount }], (old) => old && { ...old, ...c })
  })
  if (Problem.is(found.error, 'unknown_client')) {
    return <GonePage id={id} mount={mount} />
  }
  if (found.data?.internal) {
    return (
      <Page title={id}>
        <Panel>
          <Empty title="Not a client">
            <p>
              This is the queue of a <Link to="/bridges">bridge</Link> or a <Link to="/flows">flow</Link>.
            </p>
          </Empty>
        </Panel>
        <Queue of={found.data} />
      </Page>
    )
  }
  return (
    <Page
      title={<span className="mono">{id || '(empty)'}</span>}
      note={
        found.data &&
        (isSlow(found.data) ? <State kind="bad">connected, but too slow</State> : <ClientState of={found.data} />)
      }
      actions={
        found.data && (
          <>
            <ThingOfClient id={id} mount={mount} />
            <Link className="button" to="/traces" search={{ client: id }}>
              Trace
            </Link>
            {!found.data.tenant && (
              <Link
                className="button"
                to="/access"
                search={{ part: 'simulate', client: id, user: found.data.user, listener: found.data.listener }}
              >
                Check access
              </Link>
            )}
            {actions(found.data)
              .slice(0, shownActs)
              .map((a) => (
                <Button key={a.label} disabled={a.disabled} onClick={a.act}>
                  {a.label}
                </Button>
              ))}
            <Actions label="More actions" of={() => actions(found.data).slice(shownActs)} />
          </>
        )
      }
    >
      <Loaded of={found}>
        {(c) => (
          <>
            {isSlow(c) && <Slow of={c} />}
            {c.state === 'offline' && <Left of={c} />}
            {c.state === 'offline' && <Refused client={id} tenant={tenant} />}
            {!own && <Traffic id={id} mount={mount} on={c.state === 'connected'} />}
            <div className="columns">
              <div className="stack">
                <LastValues id={id} mount={mount} />
                <Connection of={c} />
                <Messages of={c} />
                <Subscriptions of={c} />
                <Ask of={c} />
              </div>
              <div className="stack">
                {!own && (
                  <Panel
                    title="Timeline"
                    aside={
                      <Link to="/problems" search={{ part: 'events', client: id, tenant }}>
                        All
                      </Link>
                    }
                  >
                    <Events filter={{ client: id, tenant }} short />
                  </Panel>
                )}
                <Published id={id} mount={mount} />
                <Queue of={c} />
              </div>
            </div>
          </>
        )}
      </Loaded>
      {dialog}
    </Page>
  )
}
