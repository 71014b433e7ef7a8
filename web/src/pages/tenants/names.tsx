import { keepPreviousData, useInfiniteQuery } from '@tanstack/react-query'
import { useState, type ReactNode } from 'react'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'

type Props<Row> = {
  name: readonly string[] // of the query
  label: string
  head: readonly string[]
  load: (query: { prefix: string; after: string; limit: number }) => Promise<{ items: Row[]; next?: string }>
  row: (of: Row) => ReactNode
  changing?: (of: Row) => boolean // the list is refreshed while it has such a row
  add: ReactNode
  help: string // for an empty list
}

const limit = 50 // rows of one request

// Names is a list in the order of its names, with a search, that loads more on request.
export function Names<Row>({ name, label, head, load, row, changing, add, help }: Props<Row>) {
  const [prefix, setPrefix] = useState('')
  const found = useInfiniteQuery({
    queryKey: [...name, prefix],
    queryFn: ({ pageParam }) => load({ prefix, after: pageParam, limit }),
    initialPageParam: '',
    getNextPageParam: (last) => last.next,
    placeholderData: keepPreviousData,
    refetchInterval: (q) => (changing && q.state.data?.pages.some((p) => p.items.some(changing)) ? 1000 : false),
  })
  const unit = label.toLowerCase()
  return (
    <>
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={prefix}
          aria-label={`Search ${unit}`}
          placeholder="The beginning of a name"
          onChange={(e) => setPrefix(e.target.value)}
        />
        {add}
      </div>
      <Panel>
        <Loaded of={{ ...found, data: found.data?.pages.flatMap((p) => p.items) }}>
          {(all) =>
            all.length > 0 ? (
              <Table label={label} head={head}>
                {all.map(row)}
              </Table>
            ) : (
              <Empty title={prefix ? `No matching ${unit}` : `No ${unit}`}>{!prefix && help}</Empty>
            )
          }
        </Loaded>
        {found.hasNextPage && (
          <div className="panel-body">
            <Button busy={found.isFetchingNextPage} onClick={() => void found.fetchNextPage()}>
              Show more
            </Button>
          </div>
        )}
      </Panel>
    </>
  )
}
