import { useNavigate } from '@tanstack/react-router'
import { useEffect, useRef } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { usePaging } from '../../api/paging'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { Empty } from '../../ui/empty'
import type { Column } from '../../ui/grid'
import { Paged } from '../../ui/paged'
import { IdLink } from './links'
import { UnlessOff } from './off'
import { useChosenTenant } from './queries'
import { Connectivity, pairsOf } from './states'

type Thing = Schemas['Thing']

const muted = (text?: string) => (
  <span className="muted" title={text}>
    {text}
  </span>
)

const columns: readonly Column<Thing>[] = [
  {
    id: 'name',
    title: 'Name',
    width: 'minmax(160px, 1.2fr)',
    phone: 'title',
    cell: (t) => <IdLink to="/things/thing" id={t.name} />,
  },
  { id: 'state', title: 'Connection', width: '170px', phone: 'note', cell: (t) => <Connectivity of={t} /> },
  {
    id: 'shadow',
    title: 'Shadow',
    width: '100px',
    phone: 'value',
    cell: (t) => t.has_delta && <span className="warn">Out of sync</span>,
  },
  { id: 'type', title: 'Type', width: 'minmax(80px, 0.6fr)', phone: 'extra', cell: (t) => muted(t.type) },
  { id: 'groups', title: 'Groups', width: 'minmax(80px, 0.8fr)', cell: (t) => muted(t.groups?.join(', ')) },
  { id: 'attributes', title: 'Attributes', width: 'minmax(120px, 1.4fr)', cell: (t) => muted(pairsOf(t.attributes)) },
]

const states = [
  { id: 'connected', title: 'Connected', query: 'connectivity.connected:true' },
  { id: 'offline', title: 'Offline', query: 'connectivity.connected:false' },
  { id: 'delta', title: 'Out of sync', query: 'shadow.hasDelta:true' },
]

export function ThingList() {
  const [{ q = '', state }, setSearch] = useAddress()
  const navigate = useNavigate()
  const tenant = useChosenTenant()
  const readsShadows = useMay('payloads:read')
  const offered = states.filter((s) => readsShadows || s.id !== 'delta')
  const chosen = offered.find((s) => s.id === state)
  const query = q && chosen ? `(${q}) AND ${chosen.query}` : (chosen?.query ?? q)
  const list = usePaging<Thing>({
    name: ['things', tenant, query],
    load: (after) => body(api.GET('/api/v1/things', { params: { query: { tenant, query, after } } })),
    keyOf: (t) => t.name,
  })
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (field.current) {
      field.current.value = q
    }
  }, [q])
  return (
    <UnlessOff error={list.error}>
      <div className="tools">
        <input
          ref={field}
          className="input search"
          type="search"
          aria-label="Search things"
          placeholder="Part of a name, or attributes.room:kitchen"
          onKeyDown={(e) => e.key === 'Enter' && setSearch({ q: e.currentTarget.value.trim() })}
          onChange={(e) => e.target.value === '' && setSearch({ q: '' })}
        />
        <Chip on={!chosen} onClick={() => setSearch({ state: '' })}>
          All
        </Chip>
        {offered.map((s) => (
          <Chip key={s.id} on={s === chosen} onClick={() => setSearch({ state: s.id })}>
            {s.title}
          </Chip>
        ))}
      </div>
      <Paged
        label="Things"
        of={list}
        columns={columns}
        open={(t) => void navigate({ to: '/things/thing', search: { id: t.name, tenant } })}
        empty={
          query ? (
            <Empty title="No matching things">
              <Button onClick={() => setSearch({ q: '', state: '' })}>Show all</Button>
            </Empty>
          ) : (
            <Empty title="No things">
              <p>Register one through a listener with the protocol aws_api:</p>
              <code>aws iot create-thing --thing-name lamp --endpoint-url URL</code>
            </Empty>
          )
        }
      />
    </UnlessOff>
  )
}
