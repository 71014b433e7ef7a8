import { hashKey, keepPreviousData, useInfiniteQuery, useQueries } from '@tanstack/react-query'
import { useCallback, useEffect, useState } from 'react'
import { useLiveState } from './live'

// A Paging is a list that comes page by page, by a cursor. As in a Listing, its rows keep their
// places: the visible ones are refreshed, and `changed` says that rows have come or gone.
export type Paging<Row> = ReturnType<typeof usePaging<Row>>

type Options<Row> = {
  name: readonly unknown[] // of the list with its filters
  load: (after: string | undefined) => Promise<{ items: Row[]; next?: string }> // a page may be empty, and not the last
  keyOf: (row: Row) => string
}

const ahead = 30 // rows to load beyond the visible ones
const often = 3000 // ms between two looks at the visible rows

async function read<Row>(load: Options<Row>['load'], after: string) {
  return { ...(await load(after || undefined)), after, at: Date.now() }
}

export function usePaging<Row>({ name, load, keyOf }: Options<Row>) {
  const moving = useLiveState() !== 'paused'
  const [[first, last], setSeen] = useState<[number, number]>([0, 0])
  const onSeen = useCallback((from: number, to: number) => setSeen([from, to]), [])
  const found = useInfiniteQuery({
    queryKey: name,
    queryFn: ({ pageParam }) => read(load, pageParam),
    initialPageParam: '',
    getNextPageParam: (page) => page.next,
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
    // nobody's hand is on an empty list
    refetchInterval: ({ state }) =>
      moving && state.data?.pages.length === 1 && !state.data.pages[0]?.items.length && often,
  })
  const { hasNextPage, isFetching, isPlaceholderData: old, error, fetchNextPage } = found
  const pages = found.data?.pages ?? []
  const rows = pages.flatMap((p) => p.items)
  const wanted = hasNextPage && !isFetching && !old && !error && rows.length < last + ahead
  useEffect(() => {
    if (wanted) {
      void fetchNextPage()
    }
  }, [wanted, pages.length, fetchNextPage])

  const inView = new Set(old ? [] : rows.slice(first, last + 1))
  const visible = pages.filter((p) => p.items.some((row) => inView.has(row)))
  const fresh = useQueries({
    queries: visible.map((p) => ({
      queryKey: [...name, p.after, p.at],
      queryFn: () => read(load, p.after),
      initialData: p,
      initialDataUpdatedAt: p.at,
      enabled: moving,
      refetchInterval: often,
    })),
  })
  const newer = new Map(fresh.flatMap((f) => f.data.items).map((row) => [keyOf(row), row]))
  const keys = visible.flatMap((p) => p.items).map(keyOf)
  return {
    rows: rows.map((row) => newer.get(keyOf(row)) ?? row),
    keyOf,
    name: hashKey(name),
    loading: found.isPending || hasNextPage || old, // if there are no rows, some may still come
    more: hasNextPage,
    old,
    error: error ?? fresh.find((f) => f.error)?.error,
    changed: keys.length !== newer.size || keys.some((key) => !newer.has(key)),
    again: () => void found.refetch(),
    onSeen,
  }
}
