import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { useHistory, useNow, recent } from '../../api/history'
import { Events } from '../../events/events'
import { brief, rate, short } from '../../format/number'
import { Chip } from '../../ui/chip'
import { Chart } from '../../ui/chart'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { EachMachine } from './eachmachine'
import { FirstSteps } from './first'
import { Losses } from './losses'
import './overview.css'
import { Tiles } from './tiles'
import { Verdict } from './verdict'

const times = [
  ['15 min', recent],
  ['6 h', 6 * 3600],
  ['24 h', 86_400],
  ['30 d', 30 * 86_400],
] as const

const drawn = ['messages_received', 'messages_sent', 'connections', 'delivery_p99']

export function Overview() {
  const now = useNow()
  const [seconds, setSeconds] = useState<number>(recent)
  const { times: at, series } = useHistory(drawn, seconds)
  return (
    <Page
      title="Overview"
      note="broker status"
      actions={times.map(([name, length]) => (
        <Chip key={name} on={length === seconds} onClick={() => setSeconds(length)}>
          {name}
        </Chip>
      ))}
    >
      <Verdict />
      <FirstSteps now={now} />
      <Panel>
        <Chart
          label="Messages per second"
          times={at}
          format={rate}
          lines={[
            { name: 'in, messages/s', colour: 'accent', values: series.messages_received ?? [] },
            { name: 'out', colour: 'out', values: series.messages_sent ?? [] },
          ]}
        />
      </Panel>
      <Tiles now={now} />
      <Losses />
      <EachMachine />
      <div className="columns">
        <Panel>
          <Chart
            label="Connected clients"
            times={at}
            format={short}
            height={110}
            lines={[{ name: 'connected', colour: 'accent', values: series.connections ?? [] }]}
          />
        </Panel>
        <Panel>
          <Chart
            label="Delivery latency"
            times={at}
            format={brief}
            height={110}
            lines={[{ name: 'latency, p99', colour: 'out', values: series.delivery_p99 ?? [] }]}
          />
        </Panel>
      </div>
      <Panel
        title="Recent events"
        aside={
          <Link to="/problems" search={{ part: 'events' }}>
            All
          </Link>
        }
      >
        <Events filter={{}} short empty="No client events yet" />
      </Panel>
    </Page>
  )
}
