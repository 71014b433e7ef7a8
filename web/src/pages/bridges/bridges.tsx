import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body } from '../../api/client'
import { bytes, exact, secondsSince, span } from '../../format/number'
import { State } from '../../ui/state'
import { Page } from '../../ui/page'
import { Facts } from '../../ui/facts'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'

const example = `connection cloud
address mqtt.example.com:8883
bridge_cafile /etc/ssl/certs/ca-certificates.crt
topic sensors/# out 1`

// kindOf shows a bridge that another machine runs as one that is not here, and not as trouble.
function kindOf(b: { state: string; cause?: string }) {
  if (b.state === 'connected') return 'on'
  return b.state === 'elsewhere' && !b.cause ? 'off' : 'bad'
}

export function Bridges() {
  const found = useQuery({
    queryKey: ['bridges'], queryFn: () => body(api.GET('/api/v1/bridges')), refetchInterval: 2000,
  })
  return (
    <Page title="Bridges" note="links to other brokers">
      <Loaded of={found}>
        {({ items }) => items.length === 0
          ? (
              <Panel>
                <Empty title="There are no bridges">
                  <p>A bridge carries messages between two brokers. These lines in unio.conf make one:</p>
                  <pre className="mono" tabIndex={0}>{example}</pre>
                </Empty>
              </Panel>
            )
          : items.map((b) => {
              const elsewhere = b.state === 'elsewhere'
              const dropped = Object.entries(b.dropped ?? {}).filter(([, n]) => n > 0)
              return (
                <Panel
                  key={b.name}
                  title={<State kind={kindOf(b)}>{b.name}</State>}
                  aside={(
                    <span className="muted">
                      {elsewhere && b.node ? `runs on ${b.node}` : b.state} for {span(secondsSince(b.since))}
                    </span>
                  )}
                >
                  <Facts
                    of={[
                      ['Address', b.address && <span key="a" className="mono">{b.address}</span>],
                      ['Machine', !elsewhere && b.node],
                      ['Why', b.cause],
                      ['From there', `${exact(b.messages_in)}, ${bytes(b.bytes_in)}`],
                      ['To there', `${exact(b.messages_out)}, ${bytes(b.bytes_out)}`],
                      ['Waiting', <span key="q" className={b.queue > 0 ? 'warn' : ''}>{exact(b.queue)}</span>],
                      ['Oldest waits for', b.age > 1 && span(b.age)],
                      ['Connections', exact(b.connections)],
                      ['Failed attempts', b.failures > 0 && exact(b.failures)],
                      ['Refused there', b.rejected > 0 && exact(b.rejected)],
                      ['Dropped', dropped.length > 0 && dropped.map(([c, n]) => `${exact(n)} ${c.replaceAll('_', ' ')}`).join(', ')],
                      ['Sent again, refused or unanswered', !!b.retried && exact(b.retried)],
                      ['Sent again after a lost session', b.resent_after_session_loss > 0 && exact(b.resent_after_session_loss)],
                      ['Session', <Link key="s" to="/clients/client" search={{ id: b.name }}>Queue and timeline</Link>],
                    ]}
                  />
                </Panel>
              )
            })}
      </Loaded>
    </Page>
  )
}
