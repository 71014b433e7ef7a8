import { rate } from '../format/number'
import { Chart, type ChartProps } from '../ui/chart'
import { lookOf } from '../ui/chartoptions'
import { averageNote, type Metrics } from './metrics'
import { usePresent, type Present } from './present'
import { unitFor } from './smooth'

type Props = Pick<ChartProps, 'label' | 'height' | 'marks' | 'dated' | 'onZoom'> & {
  metrics: Metrics
  rates: Readonly<Record<string, string>> // the name of each line, by its series
}

// RateChart draws the rates of the broker. Unless its range has ended, the heading has the present
// ones. The last points of its lines would be averages over another time in each range.
export function RateChart(p: Props) {
  const present = usePresent()
  return <Rates {...p} present={p.dated ? undefined : present} />
}

// Rates draws rates of messages, in a unit and over a window that suit them.
export function Rates({ metrics, rates, present, ...rest }: Props & { present?: Present }) {
  const series = Object.keys(rates)
  const window = metrics.windowFor(series)
  const perSecond = series.map((name) => metrics.ratesOf(name, window))
  const unit = unitFor(perSecond)
  const inUnit = (values: readonly (number | null)[] = []) => values.map((value) => value && value * unit.seconds)
  const lines = Object.entries(rates).map(([key, name], i) => ({
    name: i === 0 ? `${name}, messages/${unit.name}` : name,
    ...lookOf(i),
    filled: i === 0,
    values: inUnit(perSecond[i]),
    latest: present && inUnit(present.recent[key]),
  }))
  return (
    <Chart
      {...rest}
      times={metrics.times}
      period={metrics.period}
      lines={lines}
      format={rate}
      newest={present?.window ?? metrics.newestOf(window)}
      note={metrics.noted(averageNote(window))}
    />
  )
}
