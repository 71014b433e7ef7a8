import { keepPreviousData, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { useStatsTopic } from '../app/session'
import { api, body, type Schemas } from './client'
import { useLive } from './live'

// Curves are series of numbers over time, for charts.
export type Curves = { times: number[]; series: Record<string, (number | null)[]> }

const none: Curves = { times: [], series: {} }

function curvesOf(c: Schemas['Chart']): Curves {
  const count = Math.max(0, ...Object.values(c.series).map((s) => s.length))
  const from = Date.parse(c.from) / 1000
  return { times: Array.from({ length: count }, (_, i) => from + i * c.step), series: c.series }
}

// joined adds newer numbers at the end, and keeps as long a time as it is asked to.
export function joined(old: Curves, add: Curves, seconds: number): Curves {
  const last = old.times.at(-1) ?? 0
  const from = add.times.findIndex((t) => t > last + 0.5)
  if (from < 0) {
    return old
  }
  const times = [...old.times, ...add.times.slice(from)]
  const drop = times.findIndex((t) => t > (times.at(-1) ?? 0) - seconds)
  const series: Curves['series'] = {}
  for (const [name, values] of Object.entries(old.series)) {
    const more = add.series[name] ?? add.times.map(() => null)
    series[name] = [...values, ...more.slice(from)].slice(drop)
  }
  return { times: times.slice(drop), series }
}

export const recent = 15 * 60 // seconds, for which the broker has a number of each second
const gap = 5 // seconds without numbers, after which all are asked for again

// useHistory returns the numbers of a time that ends now. A short one goes on by itself.
export function useHistory(names: readonly string[], seconds: number): Curves {
  const moves = seconds <= recent
  const client = useQueryClient()
  const key = ['history', names, seconds]
  const past = useQuery({
    queryKey: key,
    queryFn: async () => {
      const to = new Date()
      const from = new Date(to.getTime() - seconds * 1000)
      const chart = await body(
        api.GET('/api/v1/history', {
          params: {
            query: { series: [...names], from: from.toISOString(), to: to.toISOString(), points: 900 },
          },
        }),
      )
      return curvesOf(chart)
    },
    placeholderData: keepPreviousData,
    staleTime: moves ? Infinity : 60_000,
    refetchOnMount: 'always',
    refetchInterval: moves ? false : 60_000,
  })
  useLive(moves ? 'stats' : '', 'stats', (chart) => {
    const add = curvesOf(chart)
    const last = past.data?.times.at(-1) ?? 0
    if (past.data && (add.times[0] ?? 0) > last + gap) {
      void past.refetch()
    } else {
      client.setQueryData<Curves>(key, (old) => old && joined(old, add, seconds))
    }
  })
  return past.data ?? none
}

export type Now = Record<string, number | undefined>

// newest returns the last known number of each series.
export function newest(chart: Schemas['Chart']): Now {
  return Object.fromEntries(
    Object.entries(chart.series).map(([name, values]) => [name, values.findLast((v) => v !== null) ?? undefined]),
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
