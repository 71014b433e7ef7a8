import { rate } from '../format/number'
import { Chart, type ChartProps } from '../ui/chart'
import { lookOf } from '../ui/chartoptions'
import { averageNote, type Metrics } from './metrics'
import { unitFor } from './smooth'

type Props = Pick<ChartProps, 'label' | 'height' | 'marks' | 'dated' | 'onZoom'> & {
  metrics: Metrics
  rates: Readonly<Record<string, string>> // the name of each line, by its series
}

// RateChart draws rates of messages, in a unit and over a window that suit them.
export function RateChart({ metrics, rates, ...rest }: Props) {
  const series = Object.keys(rates)
  const window = metrics.windowFor(series)
  const perSecond = series.map((name) => metrics.ratesOf(name, window))
  const unit = unitFor(perSecond)
  const lines = Object.values(rates).map((name, i) => ({
    name: i === 0 ? `${name}, messages/${unit.name}` : name,
    ...lookOf(i),
    filled: i === 0,
    values: (perSecond[i] ?? []).map((value) => value && value * unit.seconds),
  }))
  return (
    <Chart
      {...rest}
      times={metrics.times}
      period={metrics.period}
      lines={lines}
      format={rate}
      newest={metrics.newestOf(window)}
      note={metrics.noted(averageNote(window))}
    />
  )
}
