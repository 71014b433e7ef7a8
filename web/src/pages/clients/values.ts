import { useQueries, useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { api, body, told } from '../../api/client'
import { paced, timed } from '../../api/pace'
import { useMay } from '../../app/session'
import { exact } from '../../format/number'
import { entriesOf, fetchMessages, fetchState, messageOf } from '../streams/entries'
import { useReadableStreams } from '../streams/queries'
import { byClient, type Value } from './lastvalues'

// These bound the work of one refresh, however many clients and topics the broker has.
const mostFromHistory = 2000
const mostOfOneTopic = 20
const mostRetained = 500
const mostSearched = 3 // messages of one client, which is what its row shows
const often = 10_000 // ms

// A Reading has the values of one source, and says why they are not all.
type Reading = { values: Value[]; gap?: string }

async function readRetained(filter: string, signal: AbortSignal): Promise<Reading> {
  const { items, missing } = await body(
    api.GET('/api/v1/retained', { params: { query: { filter, limit: mostRetained } }, signal }),
  )
  const values = items.map((m) => ({ topic: m.topic, client: m.client, time: m.published, payload: m.payload }))
  if (missing?.length) {
    return { values, gap: 'A node did not respond.' }
  }
  const isCut = items.length >= mostRetained
  return { values, gap: isCut ? `Only the first ${exact(mostRetained)} retained messages were read.` : undefined }
}

// readHistory reads the last message of each topic. Clients may share a topic, so it also reads the
// messages before that, as far as the bound has room for them. For a client that this misses there are
// useSearchedValues and useLastOfClient.
async function readHistory(name: string, signal: AbortSignal): Promise<Reading> {
  const valuesOf = (text: string) => entriesOf(text).map((e) => messageOf(name, e))
  const state = await fetchState(name, { limit: mostFromHistory }, signal)
  const values = valuesOf(state.text)
  const perTopic = Math.min(mostOfOneTopic, Math.floor(mostFromHistory / values.length))
  if (state.cursor || values.length === 0 || perTopic < 2) {
    return { values }
  }
  const deeper = await fetchMessages(name, { per_topic: perTopic, limit: mostFromHistory + 1 }, signal)
  return { values: deeper.cursor ? values : valuesOf(deeper.text) } // A page that is cut lacks the newest.
}

const failed = (source: string) => (error: unknown) => ({
  values: [],
  gap: `${source} could not be read: ${told(error)}`,
})

// readValues reads all sources of last values. One that fails leaves a gap, and the others are used.
export const readValues = (
  filters: readonly string[],
  histories: readonly string[],
  signal: AbortSignal,
): Promise<Reading[]> =>
  Promise.all([
    ...filters.map((filter) => readRetained(filter, signal).catch(failed('The retained messages'))),
    ...histories.map((name) => readHistory(name, signal).catch(failed(`The history ${name}`))),
  ])

const useHistories = () =>
  useReadableStreams()
    .filter((s) => s.definition.keep)
    .map((s) => s.name)

// Known has the last messages of each topic by the id of their publisher, and a note if some may be missing.
type Known = { byClient: ReadonlyMap<string, readonly Value[]>; gap?: string; isPending: boolean }

// useValues returns what the histories and the retained messages of a filter have. It is undefined
// without the right to read payloads. withTenants adds the topics of tenants, which # does not match.
export function useValues(filter = '#', withTenants = false): Known | undefined {
  const filters = withTenants ? [filter, '$tenant/#'] : [filter]
  const mayRead = useMay('payloads:read')
  const histories = useHistories()
  const { data } = useQuery({
    queryKey: ['client values', filters, histories],
    queryFn: ({ signal }) => timed(readValues(filters, histories, signal)),
    enabled: mayRead,
    refetchInterval: paced(often),
    refetchOnWindowFocus: false,
  })
  const known = useMemo(() => {
    const readings = data?.value ?? []
    const gaps = new Set(readings.flatMap((r) => r.gap ?? []))
    return {
      byClient: byClient(readings.flatMap((r) => r.values)),
      gap: gaps.size > 0 ? ['Some last values may be missing.', ...gaps].join(' ') : undefined,
      isPending: !data,
    }
  }, [data])
  return mayRead ? known : undefined
}

// A search may read a whole history, so each one waits for the one before it.
let lastSearch: Promise<unknown> = Promise.resolve()

function searchFor(client: string, histories: readonly string[], signal: AbortSignal): Promise<Value[]> {
  const search = lastSearch.then(async () => {
    const values: Value[] = []
    for (const name of histories) {
      const { text } = await fetchMessages(name, { client, order: 'newest', limit: mostSearched }, signal)
      values.push(...entriesOf(text).map((e) => messageOf(name, e)))
    }
    return values
  })
  lastSearch = search.catch(() => undefined)
  return search
}

// useSearchedValues adds to what is known the newest messages of those clients that have none in it.
export function useSearchedValues(known: Known | undefined, ids: readonly string[]): Known['byClient'] | undefined {
  const histories = useHistories()
  const maySearch = known && !known.isPending && histories.length > 0
  const missing = maySearch ? [...new Set(ids)].filter((id) => id !== '' && !known.byClient.has(id)) : []
  const found = useQueries({
    queries: missing.map((id) => ({
      queryKey: ['searched values', id, histories],
      queryFn: ({ signal }: { signal: AbortSignal }) => timed(searchFor(id, histories, signal)),
      staleTime: often,
      refetchInterval: paced(often),
      refetchOnWindowFocus: false,
    })),
    combine: (results) => results.flatMap((r) => r.data?.value ?? []),
  })
  return useMemo(() => known && new Map([...byClient(found), ...known.byClient]), [known, found])
}
