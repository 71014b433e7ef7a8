import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { api, body } from '../../api/client'
import { paced, timed } from '../../api/pace'
import { useMay } from '../../app/session'
import { entriesOf, fetchState, messageOf } from '../streams/entries'
import { useReadableStreams } from '../streams/queries'
import { byClient, type Value } from './lastvalues'

// These bound the work of one refresh, however many clients and topics the broker has.
const mostFromHistory = 2000
const mostRetained = 500
const often = 10_000 // ms

async function readRetained(filter: string, signal: AbortSignal): Promise<Value[]> {
  const { items } = await body(
    api.GET('/api/v1/retained', { params: { query: { filter, limit: mostRetained } }, signal }),
  )
  return items.map((m) => ({ topic: m.topic, client: m.client, time: m.published, payload: m.payload }))
}

async function readHistory(name: string, signal: AbortSignal): Promise<Value[]> {
  const page = await fetchState(name, { limit: mostFromHistory }, signal)
  return entriesOf(page.text).map((e) => messageOf(name, e))
}

// useValues returns the last message of each topic by the id of its publisher, from the histories and
// from the retained messages of a filter. It is undefined without the right to read payloads.
export function useValues(filter = '#'): ReadonlyMap<string, readonly Value[]> | undefined {
  const mayRead = useMay('payloads:read')
  const histories = useReadableStreams()
    .filter((s) => s.definition.keep)
    .map((s) => s.name)
  const { data } = useQuery({
    queryKey: ['client values', filter, histories],
    queryFn: ({ signal }) =>
      timed(Promise.all([readRetained(filter, signal), ...histories.map((name) => readHistory(name, signal))])),
    enabled: mayRead,
    refetchInterval: paced(often),
    refetchOnWindowFocus: false,
  })
  return useMemo(() => (mayRead ? byClient(data?.value.flat() ?? []) : undefined), [mayRead, data])
}
