import { useMetrics } from './metrics'

const series = ['messages_received', 'messages_sent']

// This range is the shortest one whose rates may be averaged over a minute.
const range = { seconds: 180 }

// Present has the rates of messages per second, by their series.
export type Present = {
  recent: Record<string, (number | null)[]> // the last minutes, of which the last number is the present one
  window: string // the time that they are averaged over, in words
}

// usePresent returns the present rates of the broker, which depend on the range of no chart.
export function usePresent(): Present {
  const metrics = useMetrics(series, range)
  const window = metrics.windowFor(series)
  return {
    recent: Object.fromEntries(series.map((name) => [name, metrics.ratesOf(name, window)])),
    window: metrics.newestOf(window),
  }
}
