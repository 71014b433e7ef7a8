import { hashKey, keepPreviousData, useQueries, useQuery } from '@tanstack/react-query'
import { useCallback, useMemo, useState } from 'react'
import { useLiveState } from './live'

// A Listing is a long list whose order stays as it was when the viewer opened it. The rows that can
// be seen are refreshed in place. If the order on the server has changed, `changed` says so, and the
// viewer calls `reorder` to see the new one.

export type Part<Row> = { items: Row[]; total: number; refresh_after_ms?: number }

type Options<Row> = {
  name: readonly unknown[] // of the list with its filters and its order
  load: (offset: number, limit: number) => Promise<Part<Row>>
  // returns the rows with these keys, for refreshing them; without it they stay as they came
  fresh?: (rows: Row[]) => Promise<Row[]>
  keyOf: (row: Row) => string
}

const size = 100 // rows of one request
const deepest = 50_000 // the server does not skip more rows
const often = 2000 // ms between two looks at the visible rows
const seldom = 5000 // ms between two looks at the order

export type Listing<Row> = ReturnType<typeof useListing<Row>>

export function useListing<Row>({ name, load, fresh, keyOf }: Options<Row>) {
  const moving = useLiveState() !== 'paused'
  const [turn, setTurn] = useState(0)
  const [[first, last], setSeen] = useState<[number, number]>([0, 0])
  const onSeen = useCallback((from: number, to: number) => setSeen([from, to]), [])
  const from = Math.floor(first / size)

  // What is shown stays until the first rows of another list have come.
  const [shown, setShown] = useState({ name, turn, load })
  const sameName = hashKey(shown.name) === hashKey(name)
  const old = !sameName || shown.turn !== turn
  const begin = sameName ? from : 0
  const next = useQuery({
    queryKey: [...name, turn, begin],
    queryFn: () => load(begin * size, size),
    staleTime: Infinity,
  })
  if (old && next.data) {
    setShown({ name, turn, load })
  }

  const blocks = Array.from({ length: Math.floor(last / size) - from + 1 }, (_, i) => from + i)
  const parts = useQueries({
    queries: blocks.map((block) => ({
      queryKey: [...shown.name, shown.turn, block],
      queryFn: () => shown.load(block * size, size),
      staleTime: Infinity,
    })),
  })

  const head = parts[0]
  const pause = Math.max(seldom, head?.data?.refresh_after_ms ?? 0)
  const newest = useQuery({
    queryKey: [...shown.name, 'order', from],
    queryFn: () => shown.load(from * size, size),
    enabled: moving && head?.data !== undefined,
    refetchInterval: pause,
    staleTime: pause,
  })
  const total = newest.data?.total ?? head?.data?.total
  const order = head?.data?.items.map(keyOf).join('\n')
  const changed =
    newest.data !== undefined &&
    !old &&
    newest.dataUpdatedAt > (head?.dataUpdatedAt ?? 0) &&
    newest.data.items.map(keyOf).join('\n') !== order
  const reorder = useCallback(() => setTurn((t) => t + 1), [])
  if (changed && order === '') {
    reorder() // nobody's hand is on an empty list
  }

  const at = (index: number) => parts[Math.floor(index / size) - from]?.data?.items[index % size]
  const visible: Row[] = []
  for (let i = first; i <= last && visible.length < 200; i++) {
    const row = at(i)
    if (row) {
      visible.push(row)
    }
  }
  const keys = visible.map(keyOf)
  const refreshed = useQuery({
    queryKey: [...shown.name, 'rows', keys],
    queryFn: () => fresh?.(visible) ?? [],
    enabled: moving && fresh !== undefined && keys.length > 0,
    refetchInterval: often,
    placeholderData: keepPreviousData,
  })
  const newer = useMemo(() => new Map(refreshed.data?.map((row) => [keyOf(row), row])), [refreshed.data, keyOf])
  return {
    total,
    count: Math.min(total ?? 0, deepest, head?.data?.total ?? deepest),
    row: (index: number): Row | undefined => {
      const row = at(index)
      return row && (newer.get(keyOf(row)) ?? row)
    },
    visible,
    old,
    name: hashKey(shown.name),
    error: next.error ?? head?.error ?? newest.error,
    loading: head?.isPending ?? true,
    again: () => void next.refetch(),
    cut: (total ?? 0) > deepest,
    changed,
    reorder,
    onSeen,
  }
}
