import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { useLiveState } from '../../api/live'
import { mountOf } from '../tenants/mount'
import { kept, type Came } from '../topics/messages'
import { fetchMessages, fetchState, lastOfEachTopic, messageOf, readPages, type Query } from './entries'
import { joinMessages } from './join'
import { useReadableSources, useReadableStreams, type Source, type Stream } from './queries'

// These hooks read from streams what happened before the page was opened.

const none: readonly Came[] = []
const megabyte = 1 << 20

const keysOf = (sources: readonly Source[]) => sources.map((s) => [s.name, s.tenant])

// readSource reads the first pages of a query, up to its limit.
async function readSource({ name, tenant }: Source, query: Query & { filter: string }, signal: AbortSignal) {
  const mount = mountOf(tenant) ?? ''
  const filter = query.filter.slice(mount.length)
  const { entries, incomplete } = await readPages(
    (cursor) => fetchMessages(name, { ...query, tenant, filter, cursor }, signal),
    { pages: 3, characters: 4 * megabyte, entries: query.limit },
  )
  return { messages: entries.map((e) => messageOf(mount + name, { ...e, topic: mount + e.topic })), incomplete }
}

// readNewest returns the newest messages of some streams, the newest first, and each only once.
async function readNewest(
  streams: readonly Source[],
  selection: { filter: string; client?: string },
  limit: number,
  signal: AbortSignal,
) {
  let messages: Came[] = []
  for (const source of streams) {
    const found = await readSource(source, { ...selection, order: 'newest', limit }, signal)
    messages = joinMessages(messages, found.messages)
  }
  return messages.slice(0, limit)
}

export type Past = { streams: Source[]; messages: readonly Came[]; loading: boolean; error: Error | null }

// Live messages begin a little after the page has opened, and a stream shows a message only once it
// is on disk. A second read after this many milliseconds gets the messages in between.
const secondRead = 2000

// usePast returns the newest stored messages of a filter.
export function usePast(filter: string): Past {
  const streams = useReadableSources(filter)
  const enabled = streams.length > 0
  const { data, isPending, error, refetch } = useQuery({
    queryKey: ['past', filter, keysOf(streams)],
    enabled,
    gcTime: 0,
    refetchOnWindowFocus: false,
    queryFn: ({ signal }) => readNewest(streams, { filter }, kept, signal),
  })
  const due = useLiveState() === 'live' && enabled && !isPending
  useEffect(() => {
    if (!due) {
      return
    }
    const timer = setTimeout(() => void refetch(), secondRead)
    return () => clearTimeout(timer)
  }, [due, refetch])
  return { streams, messages: data ?? none, loading: isPending, error }
}

// usePublished returns the newest stored messages of a client.
export const usePublished = (streams: readonly Source[], client: string, filter: string) =>
  useQuery({
    queryKey: ['published', client, filter, keysOf(streams)],
    queryFn: ({ signal }) => readNewest(streams, { client, filter }, 50, signal),
  })

// useLastOfClient returns the last message that a client has published to each topic of some histories.
export function useLastOfClient(sources: readonly Source[], client: string, filter: string) {
  const histories = client === '' ? [] : sources.filter((s) => s.definition.keep)
  return useQuery({
    queryKey: ['last of client', client, filter, keysOf(histories)],
    refetchOnWindowFocus: false,
    queryFn: async ({ signal }) => {
      const query = { client, filter, per_topic: 1, limit: 1000 }
      const parts = await Promise.all(histories.map((source) => readSource(source, query, signal)))
      return { messages: parts.flatMap((p) => p.messages), incomplete: parts.some((p) => p.incomplete) }
    },
  })
}

// readState returns the last message of each topic at a time. effort multiplies the budget.
async function readState(streams: readonly string[], at: string | undefined, effort: number, signal: AbortSignal) {
  const parts = await Promise.all(
    streams.map(async (name) => {
      const budget = { pages: 5 * effort, characters: 8 * megabyte * effort }
      const { entries, incomplete } = await readPages(
        (cursor) => fetchState(name, { at, limit: 10_000, cursor }, signal),
        budget,
      )
      return { messages: entries.map((e) => messageOf(name, e)), incomplete }
    }),
  )
  return { messages: lastOfEachTopic(parts.flatMap((p) => p.messages)), incomplete: parts.some((p) => p.incomplete) }
}

// useLastValues returns the last message of each topic in the histories, that is, in the streams with keep.
export function useLastValues(): readonly Came[] {
  const histories = useReadableStreams()
    .filter((s) => s.definition.keep)
    .map((s) => s.name)
  return (
    useQuery({
      queryKey: ['last values', histories],
      staleTime: 60_000,
      queryFn: ({ signal }) => readState(histories, undefined, 1, signal),
    }).data?.messages ?? none
  )
}

// useStateAt returns the last message of each topic at a time.
export function useStateAt(streams: readonly Stream[], at: string) {
  const names = streams.map((s) => s.name)
  const [effort, setEffort] = useState(1)
  const found = useQuery({
    queryKey: ['state', names, at, effort],
    placeholderData: keepPreviousData,
    gcTime: 0,
    queryFn: ({ signal }) => readState(names, at, effort, signal),
  })
  return { ...found, searchFurther: () => setEffort(4 * effort) }
}
