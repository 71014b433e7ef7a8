import { useQuery } from '@tanstack/react-query'
import { useNavigate } from '@tanstack/react-router'
import { useCallback, useMemo, useState } from 'react'
import { api, body } from '../../api/client'
import { useListing } from '../../api/listing'
import { useMayEverywhere, useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { exact, short } from '../../format/number'
import { MachineChoice } from '../../machines/choice'
import { useMachineNames } from '../../machines/machines'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { Listed } from '../../ui/listed'
import { useNarrow } from '../../ui/narrow'
import { Page } from '../../ui/page'
import { Empty } from '../../ui/empty'
import { AddDeviceLink } from '../device/addlink'
import { Suggestion } from '../overview/suggestion'
import { tenantAt } from '../tenants/mount'
import { useClientActs } from './acts'
import { BulkDialog } from './bulk'
import { clientColumns, filledBy, idOf, keyOf, mainColumns, mountOf, type Client } from './columns'
import { parseFilter, selectsRefused, type ClientFilter } from './filter'
import { fitting, useWidth } from './fit'
import { useGone } from './gone'
import { useQueueLimit } from './limit'
import { Refused } from './refused'
import { SortChoice } from './sortchoice'
import { useMounts } from './twins'
import { useSearchedValues, useValues } from './values'
import { Why } from './why'

const mostTenants = 8 // whose visible rows are refreshed, since each takes a request

// One-time clients would crowd out the devices, so only a search, or their own filter, lists them.
const withGone = (filter: ClientFilter) => ({ ...filter, include: filter.q ? ('all' as const) : ('gone' as const) })

const tellsTwinsApart = (column: string) => column === 'tenant' || column === 'mount'

// useFacets returns how many clients are connected and offline, and why, whatever the list shows of
// them.
function useFacets(text: string, node?: string) {
  const filter = { ...parseFilter(text), ...(node && { node }), state: undefined, cause: undefined }
  const found = useQuery({
    queryKey: ['clients', 'facets', filter],
    queryFn: () => body(api.GET('/api/v1/clients', { params: { query: { ...withGone(filter), limit: 1 } } })),
    refetchInterval: (q) => Math.max(5000, q.state.data?.refresh_after_ms ?? 0),
  })
  const { state, cause } = found.data?.facets ?? {}
  return (
    found.data && {
      all: found.data.total,
      connected: state?.connected,
      offline: state?.offline,
      oneTime: state?.one_time,
      cause,
    }
  )
}

export function Clients() {
  const [search, setSearch] = useAddress()
  const navigate = useNavigate()
  const phone = useNarrow()
  const own = useTenant()
  const mayAct = useMayEverywhere('clients:act')
  const text = search.q ?? ''
  const sort = search.sort ?? 'id'
  const { state, cause, node } = search
  const filter = useMemo(
    () => ({
      ...parseFilter(text),
      ...(state && parseFilter('state:' + state)),
      ...(cause && { cause }),
      ...(node && { node }),
    }),
    [text, state, cause, node],
  )
  const filtered = Boolean(text || state || cause || node)
  const show = (which: string) => () => setSearch({ state: which, cause: '' })
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set())
  const [bulk, setBulk] = useState(false)
  const facets = useFacets(text, node)
  const gone = useGone()
  const oneTime = filter.q ? facets?.oneTime : gone?.one_time
  const list = useListing<Client>({
    name: ['clients', filter, sort],
    keyOf,
    load: (offset, limit) =>
      body(api.GET('/api/v1/clients', { params: { query: { ...withGone(filter), sort, offset, limit } } })),
    fresh: async (rows) => {
      const tenants = [...new Set(rows.map((c) => c.tenant))].slice(0, mostTenants)
      const pages = await Promise.all(
        tenants.map((tenant) => {
          const id = rows.filter((c) => c.tenant === tenant).map((c) => c.id)
          return body(api.GET('/api/v1/clients', { params: { query: { id, tenant, include: 'all', limit: 500 } } }))
        }),
      )
      return pages.flatMap((p) => p.items)
    },
  })
  const { actions, dialog } = useClientActs(list.reorder)
  const open = useCallback(
    (c: Client) => void navigate({ to: '/clients/client', search: { id: c.id, mount: c.mount_point } }),
    [navigate],
  )
  const limit = useQueueLimit()
  const inCluster = useMachineNames().length > 1
  const [filled, setFilled] = useState<readonly string[]>([]) // a column stays once a row has needed it
  const filledNow = filledBy(list.visible, filled)
  if (filledNow.length > filled.length) {
    setFilled(filledNow)
  }
  const withTenants = !own && filled.includes('tenant')
  const known = useValues('#', withTenants)
  const values = useSearchedValues(
    known,
    list.visible.filter((c) => own || !c.tenant).map((c) => c.id),
  )
  const twinMounts = useMounts(list.visible.filter((c) => !c.tenant && values?.has(c.id)).map((c) => c.id))
  const allColumns = useMemo(
    () => clientColumns({ queueLimit: limit, inCluster, withTenants, phone, values, twinMounts }),
    [limit, inCluster, withTenants, phone, values, twinMounts],
  )
  const [width, measure] = useWidth()
  const sortedBy = sort.replace(/^-/, '')
  const columns = fitting(allColumns, width, [...mainColumns, ...filled.filter(tellsTwinsApart), sortedBy], filled)
  const mounts = [...new Set([...selected].map(mountOf))]
  const by = (order: string) => () => setSearch({ sort: sort === order ? '' : order })
  const count = (n: number | undefined) => (facets ? short(n ?? 0) : undefined)
  const refused = selectsRefused(filter) && <Refused text={filter.q} tenant={filter.tenant} cause={filter.cause} />
  return (
    <Page title="Clients" note="all that were seen, and why they left" actions={<AddDeviceLink />} fill>
      <div className="tools" ref={measure}>
        <input
          className="input search"
          type="search"
          value={text}
          aria-label="Search clients"
          placeholder="Client id, user, or state:offline queued:>100"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
        <Chip on={!state && !cause} count={count(facets?.all)} onClick={show('')}>
          All
        </Chip>
        <Chip on={state === 'connected'} count={count(facets?.connected)} onClick={show('connected')}>
          Connected
        </Chip>
        <Chip on={state === 'offline'} count={count(facets?.offline)} onClick={show('offline')}>
          Offline
        </Chip>
        {(Boolean(oneTime) || state === 'one_time') && (
          <Chip on={state === 'one_time'} count={short(oneTime ?? 0)} onClick={show('one_time')}>
            One-time
          </Chip>
        )}
        <Chip on={sort === '-rate_in'} onClick={by('-rate_in')}>
          Top talkers
        </Chip>
        <Chip on={sort === '-queued'} onClick={by('-queued')}>
          Slow consumers
        </Chip>
        {!phone && (
          <SortChoice columns={allColumns} sortedBy={sortedBy} choose={(order) => setSearch({ sort: order })} />
        )}
        <MachineChoice chosen={node} choose={(name) => setSearch({ node: name })} all="All nodes" />
        {mayAct && (selected.size > 0 || filtered) && (
          <Button
            className="right"
            disabled={mounts.length > 1}
            onClick={() => setBulk(true)}
            title={mounts.length > 1 ? 'Select the clients of one tenant or mount point at a time' : undefined}
          >
            {selected.size > 0 ? `Act on ${selected.size} selected` : `Act on all ${short(list.total ?? 0)}`}
          </Button>
        )}
      </div>
      {(phone ? state === 'offline' || cause : state !== 'connected') && facets?.cause && (
        <Why counts={facets.cause} chosen={cause} choose={(c) => setSearch({ cause: c })} />
      )}
      {state === 'one_time' && (
        <p className="muted">
          These have connected only once, with an id that the broker or a known tool has made up. They do not count as
          offline.
        </p>
      )}
      {Boolean(gone?.missing?.length) && (
        <p className="warn" role="status">
          Some clients may be missing or out of date, because a node is not responding.
        </p>
      )}
      {gone?.full && (
        <p className="bad" role="status">
          Some offline clients are missing: the broker remembers at most {exact(gone.limit)} without a session. Forget
          the retired ones to make room.
        </p>
      )}
      {known?.gap && !phone && (
        <p className="muted" role="status">
          {known.gap}
        </p>
      )}
      {filter.q && refused}
      <Listed
        label="Clients"
        unit="clients"
        of={list}
        columns={columns}
        rowKey={keyOf}
        open={open}
        actions={actions}
        sort={sort}
        onSort={(order) => setSearch({ sort: order })}
        selected={selected}
        onSelect={mayAct ? setSelected : undefined}
        keys={
          <>
            <kbd>/</kbd> search <kbd>↑</kbd> <kbd>↓</kbd> move <kbd>↵</kbd> open <kbd>x</kbd> disconnect
          </>
        }
        empty={
          filtered ? (
            <Empty title="No matching clients">
              <Button onClick={() => setSearch({ q: '', state: '', cause: '', node: '' })}>Show all</Button>
            </Empty>
          ) : (
            <Empty title="No client is connected">
              <p>Try it from a terminal on the broker's host:</p>
              <Suggestion command="sub" rest='-t "#" -v' />
            </Empty>
          )
        }
      />
      {!filter.q && refused}
      {dialog}
      {bulk && (
        <BulkDialog
          selection={
            selected.size > 0
              ? { ids: [...selected].map(idOf), tenant: tenantAt(mounts[0]), mount_point: mounts[0] }
              : filter
          }
          close={(done) => {
            setBulk(false)
            if (done) {
              setSelected(new Set())
              list.reorder()
            }
          }}
        />
      )}
    </Page>
  )
}
