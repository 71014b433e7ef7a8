import { queryOptions, useQuery } from '@tanstack/react-query'
import { api, body, Problem } from '../api/client'
import { timeAt } from '../format/time'
import { mountOf, tenantOfFilter } from '../pages/tenants/mount'
import { lastDay, lastWeek, type Range } from './range'
import type { Pause, Series } from './series'

// Values are the series of a topic or a filter. Times are seconds since 1970.
export type Values = {
  series: readonly Series[]
  period?: readonly [from: number, to: number]
  step: number // the seconds of a bucket, or 0 if each value is that of one message
  cutBefore?: number // the stream may lack earlier messages
  cutQoS?: string // it is '0' if only messages at QoS 0 may be missing
  gaps?: readonly Pause[] // the stream may lack messages of these times
  skipped?: number // so many messages were too large or too complex to parse
  partial?: boolean // the broker has not read the whole range yet
  partialBefore?: number // with partial, the values before this time are missing
  stalled?: boolean // with partial, the broker has got no further than in its last answer
}

// hasStalled reports whether two answers in a row are partial, and the second reaches no further back.
export function hasStalled(last: Values | null | undefined, next: Values): boolean {
  if (last?.partialBefore === undefined || next.partialBefore === undefined) return false
  return next.partialBefore >= last.partialBefore
}

// pauseAfter returns the milliseconds until the next request. One that gets nowhere still costs the
// broker seconds of work, so it is repeated rarely.
export function pauseAfter(values: Values | null | undefined, error: unknown): number {
  if (values?.stalled || Problem.is(error, 'range_too_large')) return 30_000
  return values?.partial && !error ? 500 : 5000
}

type Query = { filter: string; field: string[]; from: string; to?: string }

// fetchBuckets asks the operator's own streams, and for the topics of a tenant then those of the tenant.
// mount is what the topics of the answer lack.
async function fetchBuckets(query: Query, signal: AbortSignal) {
  const ask = (tenant?: string) => {
    const mount = mountOf(tenant) ?? ''
    const params = { query: { ...query, tenant, filter: query.filter.slice(mount.length) } }
    return body(api.GET('/api/v1/buckets', { params, signal })).then((found) => ({ found, mount }))
  }
  try {
    return await ask()
  } catch (error) {
    const tenant = tenantOfFilter(query.filter)
    if (!tenant || !Problem.is(error, 'no_stream')) {
      throw error
    }
    return ask(tenant)
  }
}

async function readBuckets(filter: string, fields: readonly string[], range: Range, signal: AbortSignal) {
  const { seconds, end } = range
  const period = end === undefined ? { from: `-${seconds}s` } : { from: timeAt(end - seconds), to: timeAt(end) }
  const query = { filter, field: [...fields], ...period }
  const { found, mount } = await fetchBuckets(query, signal)
  const values: Values = {
    series: found.series.map(({ topic, field, start, avg, min, max }) => ({
      topic: mount + topic,
      field,
      times: start.map((time) => time / 1000),
      values: avg,
      extremes: { min, max },
    })),
    period: [found.from / 1000, found.to / 1000],
    step: found.step / 1000,
    cutBefore: found.cut_before && found.cut_before / 1000,
    cutQoS: found.cut_qos,
    gaps: found.gaps?.map(({ from, to }) => ({ from: (from || to) / 1000, to: to / 1000 })),
    skipped: found.skipped,
    partial: found.partial,
    partialBefore: found.partial_before && found.partial_before / 1000,
  }
  return values
}

function bucketsQuery(filter: string, fields: readonly string[], range: Range | undefined) {
  return queryOptions({
    queryKey: ['buckets', filter, fields, range],
    queryFn: async ({ signal, client, queryKey }): Promise<Values | null> => {
      if (!range) return null
      const values = await readBuckets(filter, fields, range, signal)
      return { ...values, stalled: hasStalled(client.getQueryData<Values>(queryKey), values) }
    },
  })
}

// useBuckets returns the values that a stream has of a range. Without a range it asks for nothing.
export function useBuckets(filter: string, fields: readonly string[], range: Range | undefined) {
  return useQuery({
    ...bucketsQuery(filter, fields, range),
    // The chart stays while another range loads, but never shows the lines of other fields.
    placeholderData: (last, query) =>
      JSON.stringify(query?.queryKey[2]) === JSON.stringify(fields) ? last : undefined,
    refetchInterval: ({ state }) => (range ? pauseAfter(state.data, state.error) : false),
  })
}

// useWeekAhead asks for the last week while a chart shows the last day. The broker reads a range at
// the first request for it, so the week would otherwise take seven times as long to appear.
export function useWeekAhead(filter: string, fields: readonly string[], shown: Range | undefined): void {
  const showsLastDay = shown?.seconds === lastDay.seconds && shown.end === undefined
  useQuery({ ...bucketsQuery(filter, fields, showsLastDay ? lastWeek : undefined), staleTime: Infinity })
}
