import { leadInOf, useHistory, type Curves } from '../api/history'
import { span } from '../format/number'
import { countsOf } from './counts'
import { periodOf, type Range } from './range'
import { averaged, newestWindow, smoothed, windowFor } from './smooth'

// Metrics are series of numbers within a range, ready to be drawn.
export type Metrics = {
  times: readonly number[]
  period: readonly [from: number, to: number]
  step: number
  // windowFor returns the seconds over which some rates should be averaged.
  windowFor: (names: readonly string[]) => number
  // valuesOf returns a series, averaged over so many seconds.
  valuesOf: (name: string, window: number) => (number | null)[]
  // ratesOf does the same for a rate.
  ratesOf: (name: string, window: number) => (number | null)[]
  // countsOf returns the events of a rate in each step, given the starts of the broker.
  countsOf: (name: string, starts: readonly number[]) => (number | null)[]
  // newestOf names the time that the newest average over so many seconds is about.
  newestOf: (window: number) => string
}

// metricsOf prepares curves. always names a series that has a number whenever anything was recorded.
export function metricsOf({ times, step, series }: Curves, range: Range, always: string): Metrics {
  const up = (series[always] ?? []).map((value) => value !== null)
  const period = periodOf(range, times.at(-1))
  const first = times.filter((time) => time < period[0]).length
  const rawOf = (name: string) => series[name] ?? times.map(() => null)
  return {
    times: times.slice(first),
    period,
    step,
    windowFor: (names) => windowFor(names.map(rawOf), up, step, leadInOf(range.seconds)),
    valuesOf: (name, window) => averaged(rawOf(name), up, window / step).slice(first),
    ratesOf: (name, window) => smoothed(rawOf(name), up, step, window).slice(first),
    countsOf: (name, starts) => countsOf(rawOf(name), { times, step }, starts).slice(first),
    newestOf: (window) => (window > 1 ? `last ${span(newestWindow(up, step, window))}` : 'now'),
  }
}

// useMetrics returns some series of the broker's history, and the number of connections. The gaps of
// that are the times in which the broker was down.
export function useMetrics(names: readonly string[], range: Range): Metrics & { error: Error | null } {
  const curves = useHistory([...new Set(['connections', ...names])], range.seconds, range.end)
  return { ...metricsOf(curves, range, 'connections'), error: curves.error }
}

export const averageNote = (window: number): string => (window > 1 ? `Average over ${span(window)}` : 'Each second')
