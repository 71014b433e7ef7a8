import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { useLiveState } from '../../api/live'
import { kept, type Came } from '../topics/messages'
import { fetchMessages, fetchState, lastOfEachTopic, messageOf, readPages, type Selection } from './entries'
import { joinMessages } from './join'
import { overlapping, useReadableStreams, type Stream } from './queries'

// These hooks read from streams what happened before the page was opened.

const none: readonly Came[] = []
const megabyte = 1 << 20

// readNewest returns the newest messages of some streams, the newest first, and each only once.
async function readNewest(streams: readonly string[], selection: Selection, limit: number, signal: AbortSignal) {
  let messages: Came[] = []
  for (const name of streams) {
    const { entries } = await readPages(
      (cursor) => fetchMessages(name, { ...selection, order: 'newest', limit, cursor }, signal),
      { pages: 3, characters: 4 * megabyte, entries: limit },
    )
    messages = joinMessages(
      messages,
      entries.map((e) => messageOf(name, e)),
    )
  }
  return messages.slice(0, limit)
}

export type Past = { streams: string[]; messages: readonly Came[]; loading: boolean; error: Error | null }

// Live messages begin a little after the page has opened, and a stream shows a message only once it
// is on disk. A second read after this many milliseconds gets the messages in between.
const secondRead = 2000

// usePast returns the newest stored messages of a filter.
export function usePast(filter: string): Past {
  const streams = overlapping(useReadableStreams(), filter).map((s) => s.name)
  const enabled = streams.length > 0
  const { data, isPending, error, refetch } = useQuery({
    queryKey: ['past', filter, streams],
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
export const usePublished = (streams: readonly string[], client: string, filter: string) =>
  useQuery({
    queryKey: ['published', client, filter, streams],
    queryFn: ({ signal }) => readNewest(streams, { client, filter }, 50, signal),
  })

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
