import { lookOf, maxLines, type Line, type Value } from '../ui/chartoptions'
import { nameOf, type Reading } from './fields'

// A Series has the values of one field of one topic, the oldest first. Times are seconds since 1970.
// The values of buckets are averages, and come with their extremes.
export type Series = {
  topic: string
  field: string
  times: number[]
  values: number[]
  extremes?: { min: number[]; max: number[] }
}

// seriesOf returns the series of some fields, sorted by topic. The readings come the oldest first.
export function seriesOf(readings: readonly Reading[], fields: readonly string[]): Series[] {
  const byTopic = new Map<string, Series[]>()
  for (const { topic, time, numbers } of readings) {
    const ofTopic = byTopic.get(topic) ?? fields.map((field): Series => ({ topic, field, times: [], values: [] }))
    byTopic.set(topic, ofTopic)
    for (const s of ofTopic) {
      const value = numbers.get(s.field)
      if (value !== undefined) {
        s.times.push(time)
        s.values.push(value)
      }
    }
  }
  const sorted = [...byTopic.keys()].sort().flatMap((topic) => byTopic.get(topic) ?? [])
  return sorted.filter((s) => s.times.length > 0)
}

const shortestSilence = 30 // seconds

export type Pause = { from: number; to: number }

// gapsOf returns each pause that a line must not bridge: one in which the broker has started or the stream
// has missed messages, or one that is far longer than usual for this series. step is the length of a bucket, or 0.
export function gapsOf(
  times: readonly number[],
  starts: readonly number[],
  step: number,
  missed: readonly Pause[] = [],
): Pause[] {
  const pauses = times.slice(1).map((to, i) => ({ from: times[i] ?? to, to }))
  const lengths = pauses.map((p) => p.to - p.from).sort((a, b) => a - b)
  const usual = lengths[Math.floor(0.9 * (lengths.length - 1))] ?? 0
  const isSilence = (length: number) => lengths.length >= 5 && length > Math.max(4 * usual, shortestSilence)
  const outages = [...missed, ...starts.map((start) => ({ from: start, to: start }))]
  return pauses
    .filter(({ from, to }) => to - from > 1.5 * step)
    .filter(({ from, to }) => isSilence(to - from) || outages.some((o) => from < o.to && o.from < to + step))
}

// labelsOf returns the levels in which some topics differ: kitchen for home/kitchen/climate.
export function labelsOf(topics: readonly string[]): string[] {
  const all = topics.map((topic) => topic.split('/'))
  const isShared = (level: string, i: number) => all.every((levels) => levels[i] === level)
  return all.map((levels) => levels.filter((level, i) => !isShared(level, i)).join('/') || levels.join('/'))
}

// rightFieldsOf returns the fields of the right axis. If one axis would flatten a field, the fields are
// parted where their sizes differ by the largest factor, and the group of the first one stays left.
function rightFieldsOf(all: readonly Series[], fields: readonly string[]): string[] {
  const extents = fields
    .map((field) => ({ field, values: all.filter((s) => s.field === field).flatMap((s) => s.values) }))
    .filter(({ values }) => values.length > 0)
    .map(({ field, values }) => ({
      field,
      min: values.reduce((a, b) => Math.min(a, b)),
      max: values.reduce((a, b) => Math.max(a, b)),
    }))
  const [first] = extents
  const height = Math.max(...extents.map((e) => e.max)) - Math.min(...extents.map((e) => e.min))
  if (!first || extents.every(({ min, max }) => height <= 4 * (max - min))) {
    return []
  }
  const sizeOf = ({ min, max }: typeof first) => Math.log1p(Math.max(-min, max))
  const sizes = extents.map(sizeOf).sort((a, b) => a - b)
  const jumps = sizes.map((size, i) => size - (sizes[i - 1] ?? size))
  const smallestLarge = sizes[jumps.indexOf(Math.max(...jumps))] ?? 0
  const isLarge = (extent: typeof first) => sizeOf(extent) >= smallestLarge
  return extents.filter((e) => isLarge(e) !== isLarge(first)).map(({ field }) => field)
}

// valueText keeps all digits before the point as long as they are exact. Small numbers have four.
export function valueText(n: number): string {
  if (Math.abs(n) >= 1e15) {
    return Number(n.toPrecision(4)).toExponential()
  }
  return String(Number(Math.abs(n) >= 100 ? n.toFixed(2) : n.toPrecision(4)))
}

const maxBands = 2 // More would hide each other.

// linesOf puts series on one axis of time. It leaves out those beyond maxLines.
export function linesOf(
  all: readonly Series[],
  fields: readonly string[],
  starts: readonly number[],
  step: number,
  missed: readonly Pause[] = [],
): { times: number[]; lines: Line[] } {
  const drawn = all.slice(0, maxLines)
  const gaps = drawn.map((s) => gapsOf(s.times, starts, step, missed))
  const middles = gaps.flat().map(({ from, to }) => (from + to) / 2)
  const times = [...new Set([...drawn.flatMap((s) => s.times), ...middles])].sort((a, b) => a - b)
  const labels = labelsOf(drawn.map((s) => s.topic))
  const hasTopics = drawn.some((s) => s.topic !== drawn[0]?.topic)
  const rightFields = rightFieldsOf(drawn, fields)
  const lines = drawn.map((s, i): Line => {
    const aligned = (numbers: readonly number[]) => {
      const byTime = new Map(s.times.map((time, at) => [time, numbers[at]]))
      // A gap also has the times of the other lines, or it would be drawn only between two of those.
      const isInGap = (time: number) => gaps[i]?.some(({ from, to }) => from < time && time < to)
      return times.map((time): Value => byTime.get(time) ?? (isInGap(time) ? null : undefined))
    }
    const name = [hasTopics && labels[i], (!hasTopics || fields.length > 1) && nameOf(s.field)]
    const extremes = drawn.length <= maxBands ? s.extremes : undefined
    return {
      name: name.filter(Boolean).join(' '),
      ...lookOf(i),
      right: rightFields.includes(s.field),
      stepped: s.values.every((value) => value === 0 || value === 1),
      values: aligned(s.values),
      band: extremes && { low: aligned(extremes.min), high: aligned(extremes.max) },
    }
  })
  return { times, lines }
}
