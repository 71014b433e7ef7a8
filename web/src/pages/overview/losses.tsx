import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body, type Schemas } from '../../api/client'
import { short } from '../../format/number'
import { useMachineNames } from '../../machines/machines'
import { Panel } from '../../ui/panel'

type Loss = { event: string; cause: string; count: number }

// The counters of what clients did not get, each with the event that names the client.
const counters = [
  ['unio_messages_dropped_total', 'dropped', 'cause'],
  ['unio_authorizations_total', 'denied', 'action'],
  ['unio_connections_refused_total', 'refused', 'cause'],
] as const

export function lossesOf(stats: Schemas['Stat'][]): Loss[] {
  const found: Loss[] = []
  for (const [name, event, label] of counters) {
    for (const v of stats.find((s) => s.name === name)?.values ?? []) {
      // what the rules deny is counted as denied, and need not be there twice
      const wanted = event === 'denied' ? v.labels?.outcome === 'denied' : v.labels?.[label] !== 'not_authorized'
      if (wanted && v.value > 0) {
        found.push({ event, cause: v.labels?.[label] ?? '', count: v.value })
      }
    }
  }
  return found.sort((a, b) => b.count - a.count)
}

const words: Record<string, string> = { dropped: 'messages dropped', denied: 'denied', refused: 'refused' }

// Losses is one line with what was dropped, denied and refused. Each leads to the clients.
export function Losses() {
  const nodes = useMachineNames()
  const stats = useQuery({
    queryKey: ['stats'],
    queryFn: () => body(api.GET('/api/v1/stats')),
    refetchInterval: 5000,
  })
  const found = stats.data ? lossesOf(stats.data.items) : []
  const since = nodes.length > 1 ? 'by the running nodes since each started' : 'since startup'
  return (
    <Panel>
      <div className="losses">
        {found.length === 0 ? (
          <span className="muted">Nothing dropped, denied or refused {since}.</span>
        ) : (
          found.map((l) => (
            <Link key={l.event + l.cause} to="/problems" search={{ part: 'events', event: l.event, cause: l.cause }}>
              <b>{short(l.count)}</b> {words[l.event]}: {l.cause.replaceAll('_', ' ')}
            </Link>
          ))
        )}
      </div>
    </Panel>
  )
}
