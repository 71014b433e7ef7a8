import type { Schemas } from '../../api/client'
import { causeWords } from '../../format/causes'
import { dateAndTime, rate, secondsSince, short, span } from '../../format/number'
import type { Column } from '../../ui/grid'
import { Id } from '../../ui/id'
import { Count } from '../../ui/count'
import { Bar } from '../../ui/bar'
import { State } from '../../ui/state'
import { inBrief, textOf, valuesAt, type Value } from './lastvalues'
import type { Mounts } from './twins'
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

// LastSeen says that a client is connected, or how long ago it was last heard.
function LastSeen({ of: c }: { of: Client }) {
  if (c.state === 'connected') {
    return (
      <State kind="on" title={c.since && `Connected since ${dateAndTime(c.since)}`}>
        now
      </State>
    )
  }
  const title = [c.since && `Offline since ${dateAndTime(c.since)}`, c.gone ? 'No session' : 'It has a session']
  const seen = c.last_seen ?? c.since
  return (
    <State kind={c.queued > 0 ? 'waits' : 'off'} title={title.filter(Boolean).join('. ')}>
      {seen ? `${span(secondsSince(seen))} ago` : 'offline'}
    </State>
  )
}

function LastValues({ of: values, retainedOnly }: { of: readonly Value[]; retainedOnly: boolean }) {
  if (retainedOnly && values.length === 0) {
    return (
      <span className="faint" title="This list does not read the tenant's own histories.">
        none retained
      </span>
    )
  }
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
  width: 'minmax(100px, 0.8fr)',
  cell: (c) => (
    <span className="muted" title={c.node}>
      {c.node}
    </span>
  ),
}

const tenant: Column<Client> = {
  id: 'tenant',
  title: 'Tenant',
  width: 'minmax(84px, 0.6fr)',
  cell: (c) => (
    <span className="muted" title={c.tenant}>
      {c.tenant}
    </span>
  ),
}

// The mount point of a tenant's client says no more than its tenant.
const listenerMountOf = (c: Client) => (c.tenant ? undefined : c.mount_point)

const mountPoint: Column<Client> = {
  id: 'mount',
  title: 'Mount point',
  width: 'minmax(100px, 0.6fr)',
  cell: (c) => (
    <span className="muted mono" title={listenerMountOf(c)}>
      {listenerMountOf(c)}
    </span>
  ),
}

// whyItLeft returns the cause in a few words. A row without one may have a reason why it is not known.
const whyItLeft = (c: Client) => (c.cause ? causeWords(c.cause) : c.reason)

const addressOf = (c: Client) => c.address ?? c.last_address

// The list always has these columns.
export const mainColumns = ['id', 'last_seen', 'cause', 'values']

// These are the values of the other columns, the most important column first.
const otherColumns: Record<string, (c: Client) => unknown> = {
  tenant: (c) => c.tenant,
  mount: listenerMountOf,
  node: (c) => c.node,
  dropped: (c) => c.traffic.dropped,
  queued: (c) => c.queued,
  rate_in: (c) => c.traffic.received_rate,
  address: addressOf,
  rate_out: (c) => c.traffic.sent_rate,
  user: (c) => c.user,
}

// filledBy returns the other columns in which one of some rows has a value, or had one before.
export const filledBy = (rows: readonly Client[], before: readonly string[] = []): string[] =>
  Object.entries(otherColumns)
    .filter(([id, valueOf]) => before.includes(id) || rows.some(valueOf))
    .map(([id]) => id)

type Layout = {
  queueLimit: number
  inCluster: boolean
  withTenants: boolean
  phone?: boolean
  twinMounts?: Mounts
  values?: ReadonlyMap<string, readonly Value[]> // by client id; absent without the right to read them
}

// clientColumns returns all columns that a list can have. Only in a cluster there is one for the node.
export function clientColumns(layout: Layout): readonly Column<Client>[] {
  const { queueLimit, inCluster, withTenants, phone, values, twinMounts } = layout
  // A phone has no room for the columns that tell clients with the same id apart.
  const placeOf = (c: Client) => phone && ((withTenants && c.tenant) || listenerMountOf(c))
  const full = queueLimit || queueShown
  const lastValues: Column<Client> = {
    id: 'values',
    title: 'Last values',
    width: 'minmax(180px, 2fr)',
    phone: 'extra',
    cell: (c) => (
      <LastValues
        of={valuesAt(values?.get(c.id), c.mount_point, twinMounts?.get(c.id))}
        retainedOnly={withTenants && Boolean(c.tenant)}
      />
    ),
  }
  return [
    {
      id: 'id',
      title: 'Client',
      width: 'minmax(176px, 1.6fr)',
      sorts: true,
      phone: 'title',
      cell: (c) => <Id of={c.id} />,
    },
    ...(withTenants ? [tenant] : []),
    mountPoint,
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
      width: 'minmax(196px, 1fr)',
      sorts: true,
      phone: 'note',
      cell: (c) => <span title={c.reason}>{[placeOf(c), whyItLeft(c)].filter(Boolean).join(' · ')}</span>,
    },
    ...(values ? [lastValues] : []),
    ...(inCluster ? [machine] : []),
    {
      id: 'user',
      title: 'User',
      width: 'minmax(80px, 0.6fr)',
      sorts: true,
      cell: (c) => (
        <span className="muted" title={c.user}>
          {c.user}
        </span>
      ),
    },
    {
      id: 'address',
      title: 'Address',
      width: 'minmax(126px, 0.6fr)',
      sorts: true,
      cell: (c) => (
        <span className="mono muted" title={addressOf(c)}>
          {addressOf(c)?.replace(/:\d+$/, '')}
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
          <Bar part={c.queued / full} warn={queueLimit > 0 && c.queued > 0.8 * full} />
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
