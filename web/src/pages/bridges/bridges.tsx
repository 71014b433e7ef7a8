import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { Fragment, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { bytes, exact, secondsSince, span } from '../../format/number'
import { State } from '../../ui/state'
import { Page } from '../../ui/page'
import { Facts } from '../../ui/facts'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { ErrorText } from '../../ui/errortext'
import { ManualLink } from '../../ui/manuallink'
import { Button } from '../../ui/button'
import { Acts } from './acts'
import { BridgeDialog } from './bridgedialog'
import { BridgeLetters } from './letters'
import { Oldest } from './oldest'

// kindOf shows a bridge that another machine runs as one that is not here, and not as trouble.
function kindOf(b: { state: string; cause?: string }) {
  if (b.state === 'connected') return 'on'
  return b.state === 'elsewhere' && !b.cause ? 'off' : 'bad'
}

// stateOf does not tell the attempts of a bridge that is down apart from the pauses between them.
function stateOf(b: Schemas['BridgeStatus']): string {
  if (b.state === 'elsewhere' && b.node) return `runs on ${b.node}`
  return b.down_since && b.state !== 'ended' ? 'down' : b.state
}

export function Bridges() {
  const found = useQuery({
    queryKey: ['bridges'],
    queryFn: () => body(api.GET('/api/v1/bridges')),
    refetchInterval: 2000,
  })
  const may = useMay('config:write')
  const mayReadPayloads = useMay('payloads:read')
  const [adding, setAdding] = useState(false)
  const made = useQuery({
    queryKey: ['bridges', 'definitions'],
    queryFn: () => body(api.GET('/api/v1/bridge-definitions')),
    enabled: may,
    refetchInterval: 2000,
    select: (all) => new Map(Object.entries(all)),
  }).data
  const names = found.data?.items.map((b) => b.name)
  return (
    <Page
      title="Bridges"
      note="links to other brokers"
      actions={
        may && (
          <Button kind="main" onClick={() => setAdding(true)}>
            New bridge
          </Button>
        )
      }
    >
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Panel>
              <Empty title="No bridges">
                <p>A bridge forwards messages between two brokers. It queues them while the other one is down.</p>
                <ManualLink page="guides/bridge.md">Read the guide</ManualLink>
              </Empty>
            </Panel>
          ) : (
            items.map((b) => {
              const elsewhere = b.state === 'elsewhere'
              const dropped = Object.entries(b.dropped ?? {}).filter(([, n]) => n > 0)
              return (
                <Fragment key={b.name}>
                  <Panel
                    title={<State kind={kindOf(b)}>{b.name}</State>}
                    aside={
                      <span className="muted">
                        {stateOf(b)} for {span(secondsSince(b.down_since ?? b.since))}
                      </span>
                    }
                  >
                    {b.cause && (
                      <div className="panel-body">
                        <ErrorText sentence={b.summary} original={b.cause} />
                      </div>
                    )}
                    {b.pending && (
                      <p className="panel-body warn">
                        A reload has changed this bridge, but it keeps its old settings until its connection ends. To
                        apply the new ones now, add <code>bridge_reload_type immediate</code> to it, and reload.
                      </p>
                    )}
                    {b.fallback && (
                      <p className="panel-body warn">
                        The remote broker refuses MQTT 5.0, so this connection uses 3.1.1.
                      </p>
                    )}
                    {b.behind && <p className="panel-body warn">{b.behind.text.replace(/^it/, 'This bridge')}.</p>}
                    {b.dead_letters > 0 && (
                      <p className="panel-body warn">The remote broker has refused messages: {b.dead_letter_cause}.</p>
                    )}
                    {b.oldest && <Oldest bridge={b.name} of={b.oldest} />}
                    <Facts
                      of={[
                        [
                          'Address',
                          b.address && (
                            <span key="a" className="mono">
                              {b.address}
                            </span>
                          ),
                        ],
                        ['Node', !elsewhere && b.node],
                        ['Received', `${exact(b.messages_in)}, ${bytes(b.bytes_in)}`],
                        ['Sent', `${exact(b.messages_out)}, ${bytes(b.bytes_out)}`],
                        [
                          'Queued',
                          <span key="q" className={b.queue > 0 ? 'warn' : ''}>
                            {exact(b.queue)}
                          </span>,
                        ],
                        ['Oldest queued', b.age > 1 && span(b.age)],
                        ['Connections', exact(b.connections)],
                        ['Failed attempts', b.failures > 0 && exact(b.failures)],
                        ['Rejected by remote', b.rejected > 0 && exact(b.rejected)],
                        ['Dead letters', b.dead_letters > 0 && exact(b.dead_letters)],
                        ['Rejected and lost', b.dropped_dead_letters > 0 && exact(b.dropped_dead_letters)],
                        [
                          'Dropped',
                          dropped.length > 0 &&
                            dropped.map(([c, n]) => `${exact(n)} ${c.replaceAll('_', ' ')}`).join(', '),
                        ],
                        ['Conflicts of retained values', !!b.conflicts && exact(b.conflicts)],
                        ['Matched no topic line', b.ignored > 0 && exact(b.ignored)],
                        ['Retried (rejected or unacknowledged)', !!b.retried && exact(b.retried)],
                        [
                          'Resent after session loss',
                          b.resent_after_session_loss > 0 && exact(b.resent_after_session_loss),
                        ],
                        [
                          'Session',
                          <Link key="s" to="/clients/client" search={{ id: b.session ?? b.name }}>
                            Queue and timeline
                          </Link>,
                        ],
                      ]}
                    />
                    {made && <Acts name={b.name} made={made.get(b.name)} />}
                  </Panel>
                  {b.dead_letters > 0 && mayReadPayloads && <BridgeLetters name={b.name} />}
                </Fragment>
              )
            })
          )
        }
      </Loaded>
      {[...(made ?? [])]
        .filter(([name]) => names?.includes(name) === false)
        .map(([name, d]) => (
          <Panel key={name} title={<State kind="bad">{name}</State>} aside={<Link to="/problems">not active</Link>}>
            <Acts name={name} made={d} />
          </Panel>
        ))}
      {adding && <BridgeDialog taken={names} close={() => setAdding(false)} />}
    </Page>
  )
}
