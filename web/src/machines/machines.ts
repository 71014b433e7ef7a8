import { useState } from 'react'
import type { Schemas } from '../api/client'
import { useLive } from '../api/live'
import { useStatsTopic } from '../app/session'

// Cluster has what the machines of a cluster say. Without a cluster it is empty.
export type Cluster = {
  names: readonly string[] // of all machines, also lost ones
  missing: readonly string[] // those that do not answer
  numbers: Readonly<Record<string, Readonly<Record<string, number>>>> // the newest ones, by name
}

export function clusterOf(chart: Schemas['Chart']): Cluster {
  const numbers = chart.nodes ?? {}
  const missing = chart.missing ?? []
  return { names: [...Object.keys(numbers), ...missing].sort(), missing, numbers }
}

const none: Cluster = { names: [], missing: [], numbers: {} }
let latest = none // for a page that opens while nothing comes

// useCluster returns what the machines say now.
export function useCluster(): Cluster {
  const topic = useStatsTopic()
  const [now, setNow] = useState(topic ? latest : none)
  useLive(topic, 'stats', (chart) => {
    latest = clusterOf(chart)
    setNow(latest)
  })
  return now
}

const same = (a: readonly string[], b: readonly string[]) => a.join('\n') === b.join('\n')

// useMachineNames is useCluster for a component that needs only the names, and no news each second.
export function useMachineNames(): readonly string[] {
  const topic = useStatsTopic()
  const [names, setNames] = useState((topic ? latest : none).names)
  useLive(topic, 'stats', (chart) => {
    const now = clusterOf(chart).names
    setNames((old) => (same(old, now) ? old : now))
  })
  return names
}
