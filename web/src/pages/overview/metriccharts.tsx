import { averageNote, type Metrics } from '../../charts/metrics'
import { brief, exact, short, span } from '../../format/number'
import { Chart, type ChartProps } from '../../ui/chart'
import { lookOf } from '../../ui/chartoptions'
import { Panel } from '../../ui/panel'

// The charts below the tiles. They share their numbers, marks and zoom.
type Props = Pick<ChartProps, 'marks' | 'dated' | 'onZoom'> & { metrics: Metrics }

export const messageRates = { messages_received: 'in', messages_sent: 'out' }

const dropCauses = [
  'queue_full',
  'buffer_full',
  'too_large_for_the_client',
  'expired',
  'not_authorized',
  'refused',
  'payload_too_large',
  'store_full',
]
const dropRates = dropCauses.map((cause) => ['messages_dropped_' + cause, cause.replaceAll('_', ' ')] as const)

// drawn are the series that the charts of Overview need.
export const drawn = [
  ...Object.keys(messageRates),
  ...dropRates.map(([series]) => series),
  'connections',
  'delivery_p99',
  'ack_p99',
]

const height = 125

export function Connections({ metrics, ...rest }: Props) {
  return (
    <Panel>
      <Chart
        {...rest}
        label="Connected clients"
        times={metrics.times}
        period={metrics.period}
        format={short}
        height={height}
        lines={[{ name: 'connected', colour: 'accent', values: metrics.valuesOf('connections', metrics.step) }]}
        newest={metrics.newestOf(metrics.step)}
        note={metrics.noted(averageNote(metrics.step))}
      />
    </Panel>
  )
}

// A quiet broker needs far less than a millisecond.
const duration = (seconds: number) =>
  seconds > 0 && seconds < 0.001 ? `${Number((seconds * 1000).toFixed(2))} ms` : brief(seconds)

// Latency has a number only where there were messages, so it takes the window of their rate.
export function Latency({ metrics, ...rest }: Props) {
  const window = metrics.windowFor(Object.keys(messageRates))
  const delivery = metrics.valuesOf('delivery_p99', window)
  const acknowledgement = metrics.valuesOf('ack_p99', window)
  const isMeasured = [...delivery, ...acknowledgement].some((value) => value !== null)
  return (
    <Panel>
      <Chart
        {...rest}
        label="Latency"
        times={metrics.times}
        period={metrics.period}
        format={(seconds) => (isMeasured ? duration(seconds) : '')}
        height={height}
        lines={[
          { name: 'delivery, p99', colour: 'out', values: delivery },
          { name: 'acknowledgement', colour: 'accent', values: acknowledgement },
        ]}
        newest={metrics.newestOf(window)}
        note={metrics.noted(isMeasured ? averageNote(window) : 'No message was delivered or acknowledged in this time')}
      />
    </Panel>
  )
}

// The axis of a low chart has ticks between whole numbers, which get no label.
const count = (n: number) => (Number.isInteger(n) ? exact(n) : '')

// Drops counts the messages of each cause that has occurred. Without any it is left out.
export function Drops({ metrics, ...rest }: Props) {
  const lines = dropRates
    .map(([series, name]) => ({ name, values: metrics.countsOf(series) }))
    .filter(({ values }) => values.some(Boolean))
    .map((line, i) => ({ ...line, ...lookOf(i), filled: i === 0 }))
  if (lines.length === 0) {
    return null
  }
  return (
    <Panel title="Dropped messages">
      <Chart
        {...rest}
        label="Dropped messages by cause"
        times={metrics.times}
        period={metrics.period}
        format={count}
        height={height}
        lines={lines}
        note={metrics.noted(`Messages in each ${metrics.step > 1 ? span(metrics.step) : 'second'}`)}
        summed
      />
    </Panel>
  )
}
