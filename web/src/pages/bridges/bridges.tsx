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
                <Empty title="No bridges">
                  <p>A bridge forwards messages between two brokers. To create one, add lines like these to unio.conf:</p>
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
                      ['Node', !elsewhere && b.node],
                      ['Reason', b.cause],
                      ['Received', `${exact(b.messages_in)}, ${bytes(b.bytes_in)}`],
                      ['Sent', `${exact(b.messages_out)}, ${bytes(b.bytes_out)}`],
                      ['Queued', <span key="q" className={b.queue > 0 ? 'warn' : ''}>{exact(b.queue)}</span>],
                      ['Oldest queued', b.age > 1 && span(b.age)],
                      ['Connections', exact(b.connections)],
                      ['Failed attempts', b.failures > 0 && exact(b.failures)],
                      ['Rejected by remote', b.rejected > 0 && exact(b.rejected)],
                      ['Dropped', dropped.length > 0 && dropped.map(([c, n]) => `${exact(n)} ${c.replaceAll('_', ' ')}`).join(', ')],
                      ['Retried (rejected or unacknowledged)', !!b.retried && exact(b.retried)],
                      ['Resent after session loss', b.resent_after_session_loss > 0 && exact(b.resent_after_session_loss)],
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
