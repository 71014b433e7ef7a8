import { useMemo } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useListing } from '../../api/listing'
import { useAddress } from '../../app/where'
import { exact } from '../../format/number'
import { Check } from '../../ui/check'
import type { Column } from '../../ui/grid'
import { Listed } from '../../ui/listed'
import { Count } from '../../ui/count'
import { Page } from '../../ui/page'
import { Empty } from '../../ui/empty'
import { Suggestion } from '../overview/suggestion'
import { Subscribers } from './subscribers'

type Filter = Schemas['SubscribedFilter']

const keyOf = (f: Filter) => f.filter

const columns: readonly Column<Filter>[] = [
  {
    id: 'filter',
    title: 'Topic filter',
    width: 'minmax(220px, 3fr)',
    phone: 'title',
    cell: (f) => (
      <span className="mono" title={f.filter}>
        {f.filter}
      </span>
    ),
  },
  {
    id: 'kind',
    title: 'Type',
    width: '110px',
    phone: 'note',
    cell: (f) => <span className="muted">{f.shared ? 'shared subscription' : ''}</span>,
  },
  {
    id: 'subscribers',
    title: 'Subscribers',
    width: '110px',
    number: true,
    phone: 'value',
    cell: (f) => <Count of={f.subscribers} text={exact(f.subscribers)} />,
  },
]

// Subscriptions lists the topic filters of clients, and on request those of bridges, flows and streams.
// For a topic it shows who would get a message.
export function Subscriptions() {
  const [search, setSearch] = useAddress()
  const clientsOnly = search.show !== 'all'
  const query = useMemo(
    () => ({ q: search.q, topic: search.topic, clients_only: clientsOnly }),
    [search.q, search.topic, clientsOnly],
  )
  const list = useListing<Filter>({
    name: ['subscriptions', query],
    keyOf,
    load: (offset, limit) => body(api.GET('/api/v1/subscriptions', { params: { query: { ...query, offset, limit } } })),
  })
  const chosen = search.filter
  return (
    <Page title="Subscriptions" note="topic filters and their subscribers" fill>
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={search.q ?? ''}
          aria-label="Search filters"
          placeholder="Search filters"
          onChange={(e) => setSearch({ q: e.target.value, topic: '' })}
        />
        <input
          key={search.topic}
          className="input search"
          type="search"
          defaultValue={search.topic ?? ''}
          aria-label="Find subscribers of a topic"
          placeholder="Subscribers of topic…"
          onKeyDown={(e) => e.key === 'Enter' && setSearch({ topic: e.currentTarget.value, q: '' })}
        />
        <Check
          label="Include the broker's own"
          checked={!clientsOnly}
          onChange={(on) => setSearch({ show: on ? 'all' : '' })}
        />
      </div>
      {chosen && <Subscribers filter={chosen} clientsOnly={clientsOnly} close={() => setSearch({ filter: '' })} />}
      <Listed
        label="Subscriptions"
        unit="filters"
        of={list}
        columns={columns}
        rowKey={keyOf}
        open={(f) => setSearch({ filter: f.filter })}
        empty={
          search.topic ? (
            <Empty title="No subscribers for this topic" />
          ) : (
            <Empty title={search.q ? 'No matching filters' : 'No subscriptions yet'}>
              <Suggestion command="sub" rest='-t "home/#" -v' />
            </Empty>
          )
        }
      />
    </Page>
  )
}
