import type { Schemas } from '../../api/client'
import { causeWords } from '../../format/causes'
import { dateAndTime, rate, secondsSince, short, span } from '../../format/number'
import type { Column } from '../../ui/grid'
import { Id } from '../../ui/id'
import { Count } from '../../ui/count'
import { Bar } from '../../ui/bar'
import { State } from '../../ui/state'
import { inBrief, textOf, valuesAt, type Value } from './lastvalues'
import './columns.css'

export type Client = Schemas['Client']

const separator = '\u0000' // no client id has it

// keyOf names a client in a list. Clients below different mount points may have the same id.
export const keyOf = (c: Client) => (c.mount_point ? c.id + separator + c.mount_point : c.id)
export const idOf = (key: string) => key.split(separator)[0] ?? key
export const mountOf = (key: string) => key.split(separator)[1]

// ClientState says for how long a client is connected, or since when it is away, and why.
export function ClientState({ of: c }: { of: Client }) {
  const time = c.since ? span(secondsSince(c.since)) : ''
  const title = c.since && `${c.state === 'connected' ? 'Connected since' : 'Offline since'} ${dateAndTime(c.since)}`
  if (c.state === 'connected') {
    return (
      <State kind="on" title={title}>
        {time}
      </State>
    )
  }
  return (
    <State kind={c.queued > 0 ? 'waits' : 'off'} title={[c.reason, title].filter(Boolean).join('. ')}>
      {[time, c.cause && causeWords(c.cause)].filter(Boolean).join(' · ') || 'offline'}
    </State>
  )
}

// LastSeen says that a client is connected, or how long ago it left.
function LastSeen({ of: c }: { of: Client }) {
  if (c.state === 'connected') {
    return (
      <State kind="on" title={c.since && `Connected since ${dateAndTime(c.since)}`}>
        now
      </State>
    )
  }
  const title = [c.since && `Offline since ${dateAndTime(c.since)}`, c.gone ? 'No session' : 'It has a session']
  return (
    <State kind={c.queued > 0 ? 'waits' : 'off'} title={title.filter(Boolean).join('. ')}>
      {c.since ? `${span(secondsSince(c.since))} ago` : 'offline'}
    </State>
  )
}

function LastValues({ of: values }: { of: readonly Value[] }) {
  const lines = values.slice(0, 10).map((v) => `${v.topic} ${textOf(v)}`)
  return (
    <span className="last-values muted" title={lines.join('\n')}>
      {inBrief(values)}
    </span>
  )
}

const queueShown = 1000 // messages that fill the bar, if there is no limit

const machine: Column<Client> = {
  id: 'node',
  title: 'Node',
  width: 'minmax(60px, 0.6fr)',
  cell: (c) => <span className="muted">{c.node}</span>,
}

const tenant: Column<Client> = {
  id: 'tenant',
  title: 'Tenant',
  width: 'minmax(62px, 0.6fr)',
  cell: (c) => (
    <span className="muted" title={c.tenant}>
      {c.tenant}
    </span>
  ),
}

type Layout = {
  queueLimit: number
  inCluster: boolean
  withTenants: boolean
  values?: ReadonlyMap<string, readonly Value[]> // by client id; absent without the right to read them
}

// clientColumns returns the columns of a list. Only in a cluster there is one for the node.
export function clientColumns({ queueLimit, inCluster, withTenants, values }: Layout): readonly Column<Client>[] {
  const full = queueLimit || queueShown
  // All columns, with the menu of a row, fit into a window of 1280 pixels.
  const least = inCluster || withTenants ? 64 : 124
  const lastValues: Column<Client> = {
    id: 'values',
    title: 'Last values',
    width: `minmax(${least}px, 1.6fr)`,
    phone: 'extra',
    cell: (c) => <LastValues of={valuesAt(values?.get(c.id), c.mount_point)} />,
  }
  return [
    {
      id: 'id',
      title: 'Client',
      width: 'minmax(110px, 1.3fr)',
      sorts: true,
      phone: 'title',
      cell: (c) => <Id of={c.id} />,
    },
    ...(withTenants ? [tenant] : []),
    {
      id: 'last_seen',
      title: 'Last seen',
      width: '108px',
      sorts: true,
      phone: 'value',
      cell: (c) => <LastSeen of={c} />,
    },
    {
      id: 'cause',
      title: 'Why it left',
      width: `minmax(${least}px, 1.4fr)`,
      sorts: true,
      phone: 'note',
      cell: (c) => <span title={c.reason}>{c.cause && causeWords(c.cause)}</span>,
    },
    ...(values ? [lastValues] : []),
    ...(inCluster ? [machine] : []),
    {
      id: 'user',
      title: 'User',
      width: 'minmax(60px, 0.6fr)',
      sorts: true,
      cell: (c) => <span className="muted">{c.user}</span>,
    },
    {
      id: 'address',
      title: 'Address',
      width: 'minmax(104px, 1.1fr)',
      sorts: true,
      cell: (c) => (
        <span className="mono muted" title={c.address}>
          {c.address}
        </span>
      ),
    },
    {
      id: 'rate_in',
      title: 'In /s',
      width: '64px',
      sorts: true,
      number: true,
      cell: (c) => <Count of={c.traffic.received_rate} text={rate(c.traffic.received_rate)} />,
    },
    {
      id: 'rate_out',
      title: 'Out /s',
      width: '68px',
      sorts: true,
      number: true,
      cell: (c) => <Count of={c.traffic.sent_rate} text={rate(c.traffic.sent_rate)} />,
    },
    {
      id: 'queued',
      title: 'Queued',
      width: '84px',
      sorts: true,
      number: true,
      cell: (c) => (
        <span className="with-bar">
          <Bar part={c.queued / full} warn={c.queued > 0.8 * full} />
          <Count of={c.queued} text={short(c.queued)} />
        </span>
      ),
    },
    {
      id: 'dropped',
      title: 'Dropped',
      width: '84px',
      sorts: true,
      number: true,
      cell: (c) => (
        <span title="Dropped since the broker started">
          <Count of={c.traffic.dropped} text={short(c.traffic.dropped)} loss />
        </span>
      ),
    },
  ]
}
