import { leadInOf, useHistory, type Curves } from '../api/history'
import { span } from '../format/number'
import { countsOf, withWholeEnd } from './counts'
import { periodOf, type Range } from './range'
import { averaged, newestWindow, smoothed, windowFor } from './smooth'

// Metrics are series of numbers within a range, ready to be drawn.
export type Metrics = {
  times: readonly number[]
  period: readonly [from: number, to: number]
  step: number
  // noted adds to the note of a chart whose numbers lack some nodes of the cluster.
  noted: (note: string) => string
  // windowFor returns the seconds over which some rates should be averaged.
  windowFor: (names: readonly string[]) => number
  // valuesOf returns a series, averaged over so many seconds.
  valuesOf: (name: string, window: number) => (number | null)[]
  // ratesOf does the same for a rate.
  ratesOf: (name: string, window: number) => (number | null)[]
  // countsOf returns the events of a rate in each step.
  countsOf: (name: string) => (number | null)[]
  // newestOf names the time that the newest average over so many seconds is about.
  newestOf: (window: number) => string
}

// recordedSeconds is the series that says how much of each bucket the broker has recorded.
const recordedSeconds = 'recorded_seconds'

function missingNote(nodes: readonly string[]): string {
  const names = nodes.join(', ')
  return nodes.length === 1
    ? `The share of the node ${names} is missing, because it does not respond`
    : `The shares of the nodes ${names} are missing, because they do not respond`
}

// metricsOf prepares curves. always names a series that has a number whenever anything was recorded.
export function metricsOf({ times, step, series, missing = [] }: Curves, range: Range, always: string): Metrics {
  const up = (series[always] ?? []).map((value) => value !== null)
  const period = periodOf(range, times.at(-1))
  const first = times.filter((time) => time < period[0]).length
  const rawOf = (name: string) => series[name] ?? times.map(() => null)
  const recorded = rawOf(recordedSeconds).map((seconds) => seconds ?? step)
  const rawRatesOf = (name: string) => withWholeEnd(rawOf(name), recorded, step)
  return {
    times: times.slice(first),
    period,
    step,
    noted: (note) => (missing.length > 0 ? `${note}. ${missingNote(missing)}` : note),
    windowFor: (names) => windowFor(names.map(rawRatesOf), up, step, leadInOf(range.seconds)),
    valuesOf: (name, window) => averaged(rawOf(name), up, window / step).slice(first),
    ratesOf: (name, window) => smoothed(rawRatesOf(name), up, step, window).slice(first),
    countsOf: (name) => countsOf(rawOf(name).slice(first), recorded.slice(first)),
    newestOf: (window) => (window > 1 ? `last ${span(newestWindow(up, step, window))}` : 'now'),
  }
}

// useMetrics returns some series of the broker's history, and the number of connections. The gaps of
// that are the times in which the broker was down.
export function useMetrics(names: readonly string[], range: Range): Metrics & { error: Error | null } {
  const curves = useHistory([...new Set(['connections', recordedSeconds, ...names])], range.seconds, range.end)
  return { ...metricsOf(curves, range, 'connections'), error: curves.error }
}

export const averageNote = (window: number): string => (window > 1 ? `Average over ${span(window)}` : 'Each second')
