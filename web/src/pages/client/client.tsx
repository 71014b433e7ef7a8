import { useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body, Problem, type Schemas } from '../../api/client'
import { useLive } from '../../api/live'
import { useAddress } from '../../app/where'
import { Events } from '../../events/events'
import { Button } from '../../ui/button'
import { Actions } from '../../ui/actions'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { useClientActs } from '../clients/acts'
import { ClientState } from '../clients/columns'
import { LastSeen } from '../clients/lastseen'
import { Queue } from './queue'
import { Left } from './left'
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
  const query = { id, mount_point: search.mount }
  const { actions, dialog } = useClientActs()
  const client = useQueryClient()
  const found = useQuery({
    queryKey: ['client', id],
    queryFn: () => body(api.GET('/api/v1/client', { params: { query } })),
    refetchInterval: 10_000,
  })
  useLive(`client:${id}`, 'client', (c) => {
    client.setQueryData<Detail>(['client', id], (old) => old && { ...old, ...c })
  })
  if (Problem.is(found.error, 'unknown_client')) {
    return (
      <Page title={id}>
        <LastSeen text={id} exactly />
        <Panel><Empty title="No session">Its recent events are below.</Empty></Panel>
        <Panel title="Timeline"><Events filter={{ client: id }} /></Panel>
      </Page>
    )
  }
  if (found.data?.internal) {
    return (
      <Page title={id}>
        <Panel>
          <Empty title="Not a client">
            <p>This is the queue of a <Link to="/bridges">bridge</Link> or a <Link to="/flows">flow</Link>.</p>
          </Empty>
        </Panel>
        <Queue of={found.data} />
      </Page>
    )
  }
  return (
    <Page
      title={<span className="mono">{id || '(empty)'}</span>} note={found.data && <ClientState of={found.data} />}
      actions={found.data && (
        <>
          <Link className="button" to="/traces" search={{ client: id }}>Trace</Link>
          <Link
            className="button" to="/access"
            search={{ part: 'simulate', client: id, user: found.data.user, listener: found.data.listener }}
          >
            Check access
          </Link>
          {actions(found.data).slice(0, shownActs).map((a) => (
            <Button key={a.label} disabled={a.disabled} onClick={a.act}>{a.label}</Button>
          ))}
          <Actions label="More actions" of={() => actions(found.data).slice(shownActs)} />
        </>
      )}
    >
      <Loaded of={found}>
        {(c) => (
          <>
            {c.state === 'offline' && <Left of={c} />}
            {c.state === 'offline' && <LastSeen text={id} exactly />}
            <Traffic id={id} on={c.state === 'connected'} />
            <div className="columns">
              <div className="stack">
                <Connection of={c} />
                <Messages of={c} />
                <Subscriptions of={c} />
              </div>
              <div className="stack">
                <Panel
                  title="Timeline"
                  aside={<Link to="/problems" search={{ part: 'events', client: id }}>All</Link>}
                >
                  <Events filter={{ client: id }} short />
                </Panel>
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
