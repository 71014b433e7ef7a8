import { useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import type { Schemas } from '../../api/client'
import { useLive } from '../../api/live'
import { rate } from '../../format/number'
import { Chart } from '../../ui/chart'
import { Panel } from '../../ui/panel'

type Point = { time: number; in: number; out: number }

const kept = 15 * 60 // points, one in a second

// Traffic draws the rates of a client while the page is open and the client is connected.
export function Traffic({ id, mount, on }: { id: string; mount?: string; on: boolean }) {
  const client = useQueryClient()
  const [points, setPoints] = useState<readonly Point[]>([])
  useLive(on ? 'stats' : '', 'stats', () => {
    const c = client.getQueryData<Schemas['ClientDetail']>(['client', id, { mount }])
    if (c) {
      const next = { time: Date.now() / 1000, in: c.traffic.received_rate, out: c.traffic.sent_rate }
      setPoints((old) => [...old, next].slice(-kept))
    }
  })
  if (!on && points.length === 0) {
    return null
  }
  return (
    <Panel>
      <Chart
        label="Messages per second for this client"
        times={points.map((p) => p.time)}
        format={rate}
        height={110}
        lines={[
          { name: 'from client, messages/s', colour: 'accent', values: points.map((p) => p.in) },
          { name: 'to client', colour: 'out', values: points.map((p) => p.out) },
        ]}
      />
    </Panel>
  )
}
