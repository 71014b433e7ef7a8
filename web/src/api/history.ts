import { keepPreviousData, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { useStatsTopic } from '../app/session'
import { timeAt } from '../format/time'
import { api, body, type Schemas } from './client'
import { useLive } from './live'

// Curves are series of numbers over time, for charts. Times and the step between them are in seconds.
export type Curves = {
  times: number[]
  step: number
  series: Record<string, (number | null)[]>
  missing?: readonly string[] // the nodes of a cluster whose share some of the numbers lack
}

const none: Curves = { times: [], step: 1, series: {} }

function curvesOf(c: Schemas['Chart']): Curves {
  const count = Math.max(0, ...Object.values(c.series).map((s) => s.length))
  const from = Date.parse(c.from) / 1000
  const times = Array.from({ length: count }, (_, i) => from + i * c.step)
  return { times, step: c.step, series: c.series, missing: c.missing }
}

// joined adds newer numbers at the end, and keeps as long a time as it is asked to. It also fills in
// the numbers that the broker had not recorded yet when it was asked.
export function joined(old: Curves, add: Curves, seconds: number): Curves {
  const last = old.times.at(-1) ?? 0
  const from = add.times.findIndex((t) => t > last + 0.5)
  if (from < 0) {
    return old
  }
  const times = [...old.times, ...add.times.slice(from)]
  const drop = times.findIndex((t) => t > (times.at(-1) ?? 0) - seconds)
  const firstShared = old.times.length - from
  const series: Curves['series'] = {}
  for (const [name, values] of Object.entries(old.series)) {
    const more = add.series[name] ?? add.times.map(() => null)
    const filled = values.map((value, i) => value ?? more[i - firstShared] ?? null)
    series[name] = [...filled, ...more.slice(from)].slice(drop)
  }
  return { times: times.slice(drop), step: old.step, series, missing: add.missing }
}

export const recent = 15 * 60 // seconds, for which the broker has a number of each second
const day = 86_400 // seconds, for which it has a number of each ten seconds
const steps = [1, 10, 30, 60, 120, 300, 600, 900, 1800, 3600, 10_800, 43_200]
const maxPoints = 900

// stepFor returns the length of the buckets for so many seconds that begin so long ago. It is never
// shorter than the resolution that the broker has of that time.
export function stepFor(seconds: number, age: number): number {
  const resolution = age <= recent ? 1 : age <= day ? 10 : 300
  return steps.find((step) => step >= resolution && step * maxPoints >= seconds) ?? day
}

// leadInOf returns how many seconds before a range are read too, so that its first averages are whole.
export const leadInOf = (seconds: number): number => Math.min(seconds / 3, 600)

let brokerAhead = 0 // seconds by which the broker's newest number is ahead of the browser's clock

async function readHistory(names: readonly string[], seconds: number, end: number | undefined): Promise<Curves> {
  const now = Date.now() / 1000 + brokerAhead
  const step = stepFor(seconds, end === undefined ? seconds : seconds + now - end)
  const points = Math.ceil((seconds + leadInOf(seconds)) / step)
  // A bucket of several seconds is shown before it is complete.
  const to = step * (step > 1 ? Math.ceil((end ?? now) / step) : Math.floor((end ?? now) / step))
  const query = { series: [...names], from: timeAt(to - points * step), to: timeAt(to), points }
  const curves = curvesOf(await body(api.GET('/api/v1/history', { params: { query } })))
  return { ...curves, times: curves.times.map((time) => Math.min(time, end ?? now)) }
}

// useHistory returns the numbers of so many seconds and their lead-in, up to an end or until now.
// A short time until now goes on by itself.
export function useHistory(names: readonly string[], seconds: number, end?: number): Curves & { error: Error | null } {
  const moves = seconds <= recent && end === undefined
  const client = useQueryClient()
  const key = ['history', names, seconds, end]
  const past = useQuery({
    queryKey: key,
    queryFn: () => readHistory(names, seconds, end),
    placeholderData: keepPreviousData,
    staleTime: moves ? Infinity : 0,
    refetchOnMount: 'always',
    refetchInterval: moves ? false : 20_000,
  })
  useLive(moves ? 'stats' : '', 'stats', (chart) => {
    const add = curvesOf(chart)
    const last = past.data?.times.at(-1) ?? 0
    const first = add.times[0] ?? last
    brokerAhead = (add.times.at(-1) ?? Date.now() / 1000) - Date.now() / 1000
    // Only the broker knows whether it was down in the seconds that the stream has left out.
    const leavesHole = first > last + 1.5
    const endsInFuture = last > first + 5
    const hasNodeReturned = past.data?.missing?.some((node) => !add.missing?.includes(node))
    if (leavesHole || endsInFuture || hasNodeReturned) {
      void past.refetch({ cancelRefetch: false })
    } else {
      client.setQueryData<Curves>(key, (old) => old && joined(old, add, seconds + leadInOf(seconds)))
    }
  })
  return { ...(past.data ?? none), error: past.error }
}

export type Now = Record<string, number | undefined>

// newest returns the last known number of each series.
export function newest(chart: Schemas['Chart']): Now {
  return Object.fromEntries(
    Object.entries(chart.series).map(([name, values]) => [name, values.findLast((v) => v !== null)]),
  )
}

let latest: Now = {} // for a page that opens while nothing comes

// useNow returns the newest numbers of the broker.
export function useNow(): Now {
  const topic = useStatsTopic()
  const [now, setNow] = useState(topic ? latest : {})
  useLive(topic, 'stats', (chart) => {
    latest = newest(chart)
    setNow(latest)
  })
  return now
}
