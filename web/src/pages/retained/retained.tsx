import { keepPreviousData, useInfiniteQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useMemo, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useNow } from '../../api/history'
import { useMayEverywhere, useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { bytes, dateAndTime, exact, secondsSince, span } from '../../format/number'
import { fromBase64, preview } from '../../format/payload'
import { Button } from '../../ui/button'
import { Grid, type Column } from '../../ui/grid'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loading } from '../../ui/loading'
import { Failed } from '../../ui/failed'
import { Empty } from '../../ui/empty'
import { Suggestion } from '../overview/suggestion'
import { DeleteDialog } from './delete'
import { Deletions } from './deletions'

type Retained = Schemas['RetainedMessage']

const page = 200

const columns: readonly Column<Retained>[] = [
  {
    id: 'topic',
    title: 'Topic',
    width: 'minmax(200px, 1.5fr)',
    phone: 'title',
    cell: (m) => (
      <Link to="/topics" search={{ topic: m.topic }}>
        <span className="mono" title={m.topic}>
          {m.topic}
        </span>
      </Link>
    ),
  },
  {
    id: 'payload',
    title: 'Payload',
    width: 'minmax(120px, 1.2fr)',
    phone: 'note',
    cell: (m) => <span className="mono muted">{m.payload ? preview(fromBase64(m.payload)) : ''}</span>,
  },
  { id: 'size', title: 'Size', width: '80px', number: true, phone: 'value', cell: (m) => bytes(m.size) },
  {
    id: 'age',
    title: 'Age',
    width: '80px',
    number: true,
    phone: 'extra',
    cell: (m) => m.published && <span title={dateAndTime(m.published)}>{span(secondsSince(m.published))}</span>,
  },
  {
    id: 'client',
    title: 'Publisher',
    width: 'minmax(110px, 0.8fr)',
    cell: (m) =>
      m.client && (
        <span
          className={m.source_gone ? 'warn' : 'muted'}
          title={m.source_gone ? 'This client no longer has a session' : undefined}
        >
          {m.client}
          {m.source_gone && ', gone'}
        </span>
      ),
  },
]

// useRetained loads retained messages while somebody scrolls down.
function useRetained(filter: string) {
  return useInfiniteQuery({
    queryKey: ['retained', filter],
    queryFn: async ({ pageParam }) => {
      const query = { filter, after: pageParam || undefined, limit: page }
      return (await body(api.GET('/api/v1/retained', { params: { query } }))).items
    },
    placeholderData: keepPreviousData,
    initialPageParam: '',
    getNextPageParam: (last) => (last.length === page ? last.at(-1)?.topic : undefined),
  })
}

export function RetainedPage() {
  const [search, setSearch] = useAddress()
  const filter = search.filter ?? '#'
  const own = useTenant()
  const mayWrite = useMayEverywhere('retained:write')
  const now = useNow()
  const [deleting, setDeleting] = useState<string>()
  const found = useRetained(filter)
  const rows = useMemo(() => found.data?.pages.flat() ?? [], [found.data])
  const { hasNextPage, isFetchingNextPage, fetchNextPage } = found
  const onSeen = (_: number, last: number) => {
    if (last > rows.length - page / 2 && hasNextPage && !isFetchingNextPage) {
      void fetchNextPage()
    }
  }
  return (
    <Page title="Retained" note="the last retained message of each topic" fill>
      <div className="tools">
        <input
          key={filter}
          className="input search mono"
          type="search"
          defaultValue={filter === '#' ? '' : filter}
          aria-label="Topic filter"
          placeholder="A topic filter, such as home/+/light"
          onKeyDown={(e) => e.key === 'Enter' && setSearch({ filter: e.currentTarget.value })}
        />
        {mayWrite && rows.length > 0 && (
          <Button className="right" onClick={() => setDeleting(filter)}>
            {filter === '#' ? 'Delete all' : 'Delete matching'}
          </Button>
        )}
      </div>
      {!own && <Deletions />}
      {found.isPending ? (
        <Loading lines={8} />
      ) : found.error && rows.length === 0 ? (
        <Failed error={found.error} again={() => void found.refetch()} />
      ) : rows.length === 0 ? (
        <Panel>
          <Empty title={filter === '#' ? 'No retained messages' : 'No matching retained messages'}>
            <p>The broker keeps the last message published to a topic with the retain flag:</p>
            <Suggestion command="pub" rest="-r -t home/door -m closed" />
          </Empty>
        </Panel>
      ) : (
        <Grid
          label="Retained messages"
          columns={columns}
          count={rows.length}
          row={(i) => rows[i]}
          rowKey={(m) => m.topic}
          onSeen={onSeen}
          list={filter}
          old={found.isPlaceholderData}
          actions={
            mayWrite
              ? (m) => [{ label: 'Delete', key: 'Delete', bad: true, act: () => setDeleting(m.topic) }]
              : undefined
          }
          foot={
            <>
              <span>
                {exact(rows.length)}
                {hasNextPage && ' and more'} shown
              </span>
              {now.retained_user_messages !== undefined && (
                <span>
                  {exact(now.retained_user_messages)} in total, {bytes(now.retained_bytes ?? 0)} with $SYS
                </span>
              )}
            </>
          }
        />
      )}
      {deleting !== undefined && <DeleteDialog filter={deleting} close={() => setDeleting(undefined)} />}
    </Page>
  )
}
