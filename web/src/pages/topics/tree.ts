import { keepPreviousData, useQueries, useQuery, useQueryClient } from '@tanstack/react-query'
import { useEffect, useMemo, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { live, type TappedMessage } from '../../api/live'
import { byTopic, flatNode, nodesOf, searchStored, storedLevel, withStored, type Node, type Topic } from './levels'

const page = 500 // topics of one level that are asked for
const mostLive = 15 // levels that one stream can follow; others are asked for now and then

// joined puts what has changed into a level, in the order of the names.
export function joined(old: readonly Topic[], add: readonly Topic[]): Topic[] {
  const all = new Map(old.map((t) => [t.topic, t]))
  let fresh = false
  for (const t of add) {
    fresh ||= !all.has(t.topic)
    all.set(t.topic, t)
  }
  const joint = [...all.values()]
  return fresh ? joint.sort(byTopic) : joint
}

// useTree returns the levels that are open, one below the other, and follows them. stored has the
// last message of each topic in the histories.
export function useTree(
  open: ReadonlySet<string>,
  stored: readonly TappedMessage[],
): { nodes: Node[]; loading: boolean; error: unknown } {
  const client = useQueryClient()
  const prefixes = useMemo(() => ['', ...[...open].sort()], [open])
  const levels = useQueries({
    queries: prefixes.map((prefix, i) => ({
      queryKey: ['topics', prefix],
      queryFn: () => body(api.GET('/api/v1/topics', { params: { query: { prefix, limit: page } } })),
      refetchInterval: i < mostLive ? (false as const) : 5000,
      staleTime: 10_000,
    })),
  })
  useEffect(() => {
    const ends = prefixes.slice(0, mostLive).map((prefix) =>
      live.listen(`tree:${prefix}`, 'tree', (event) => {
        if (event.prefix === prefix) {
          client.setQueryData<Schemas['TopicPage']>(
            ['topics', prefix],
            (old) =>
              old && {
                ...old,
                items: joined(old.items, event.items),
              },
          )
        }
      }),
    )
    return () => ends.forEach((end) => end())
  }, [prefixes, client])

  const byPrefix = new Map(prefixes.map((prefix, i) => [prefix, levels[i]?.data]))
  const storedLevels = useMemo(
    () => new Map(prefixes.map((prefix) => [prefix, storedLevel(stored, prefix)])),
    [prefixes, stored],
  )
  const nodes = nodesOf((prefix) => {
    const level = byPrefix.get(prefix)
    return { items: withStored(level?.items ?? [], storedLevels.get(prefix) ?? []), more: level?.more }
  }, open)
  return { nodes, loading: levels[0]?.isPending ?? true, error: levels[0]?.error }
}

const often = 2000 // ms between two searches for the same

// useFound returns the topics whose names have a text, and undefined if there is no text.
export function useFound(text: string, stored: readonly TappedMessage[]): Node[] | undefined {
  const found = useQuery({
    queryKey: ['topics found', text],
    queryFn: () => body(api.GET('/api/v1/topics/find', { params: { query: { text, limit: page } } })),
    enabled: text !== '',
    refetchInterval: often,
    placeholderData: keepPreviousData,
  })
  if (text === '' || !found.data) {
    return undefined
  }
  return withStored(found.data.items, searchStored(stored, text)).map(flatNode)
}

// above returns the levels above a topic.
function above(topic: string): string[] {
  const parts = /[+#]/.test(topic) ? [] : topic.split('/').slice(0, -1)
  return parts.map((_, i) => parts.slice(0, i + 1).join('/') + '/')
}

// useOpen remembers which levels are open. It opens those above a topic when somebody chooses it.
export function useOpen(topic: string): [ReadonlySet<string>, (prefix: string) => void] {
  const [open, setOpen] = useState<ReadonlySet<string>>(() => new Set(above(topic)))
  const [chosen, setChosen] = useState(topic)
  if (topic !== chosen) {
    setChosen(topic)
    setOpen(new Set([...open, ...above(topic)]))
  }
  const toggle = (prefix: string) => {
    setOpen((old) => {
      const next = new Set(old)
      if (!next.delete(prefix)) {
        next.add(prefix)
      }
      return next
    })
  }
  return [open, toggle]
}
