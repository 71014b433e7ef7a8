import { useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import type { Schemas } from '../../api/client'
import { useLive } from '../../api/live'
import { metricsOf } from '../../charts/metrics'
import { Rates } from '../../charts/ratechart'
import { Panel } from '../../ui/panel'

// A Point has the totals of a client's messages at a time.
type Point = { time: number; in: number; out: number }

const kept = 15 * 60 // points, one in a second
const shortest = 3 * 60 // seconds that the chart spans from the beginning

const longestPause = 3 // seconds between two points, beyond which nobody was watching

// ratesOf returns how much a total has grown in the second before each point. A new session begins at zero.
function ratesOf(points: readonly Point[], total: 'in' | 'out'): (number | null)[] {
  return points.map((p, i) => {
    const before = points[i - 1]
    return before && p.time - before.time <= longestPause ? Math.max(p[total] - before[total], 0) : null
  })
}

// Traffic draws the rates of a client while the page is open and the client is connected.
export function Traffic({ id, mount, on }: { id: string; mount?: string; on: boolean }) {
  const client = useQueryClient()
  const [points, setPoints] = useState<readonly Point[]>([])
  useLive(on ? 'stats' : '', 'stats', () => {
    const c = client.getQueryData<Schemas['ClientDetail']>(['client', id, { mount }])
    if (c) {
      const next = { time: Date.now() / 1000, in: c.traffic.received, out: c.traffic.sent }
      setPoints((old) => [...old, next].slice(-kept))
    }
  })
  if (!on && points.length === 0) {
    return null
  }
  const curves = {
    times: points.map((p) => p.time),
    step: 1,
    series: { in: ratesOf(points, 'in'), out: ratesOf(points, 'out') },
  }
  const watched = { seconds: Math.max(points.length, shortest) }
  return (
    <Panel>
      <Rates
        label="Message rate of this client"
        metrics={metricsOf(curves, watched, 'in')}
        rates={{ in: 'from client', out: 'to client' }}
        height={125}
      />
    </Panel>
  )
}
