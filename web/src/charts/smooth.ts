// Moving averages for rates. A sensor that sends twice a minute has a rate of 1 in two seconds, and
// of 0 in all others, which nobody can read from a chart.

type Values = readonly (number | null)[]

const windows = [1, 2, 5, 10, 30, 60, 120, 300, 600] // seconds

// A line is readable if its ups and downs add up to at most so many times its height.
const maxRoughness = 6

// A window below a minute must have so many messages at its peak. Else one message would look like a high rate.
const fewestMessages = 10

// A rate is divided by at least so many seconds, unless its window is shorter. Else the first message
// after a start would look like a high rate.
const shortestUptime = 20

// runsOf returns the beginning and the end of each series of indexes at which the broker was up.
function runsOf(up: readonly boolean[]): [number, number][] {
  const runs: [number, number][] = []
  for (const [i, isUp] of up.entries()) {
    const run = runs.at(-1)
    if (isUp && run?.[1] === i) {
      run[1]++
    } else if (isUp) {
      runs.push([i, i + 1])
    }
  }
  return runs
}

// averaged replaces each value by the average of the numbers among the last so many points, and never
// looks ahead. Where the broker was not up stays a gap, and no average reaches across one. A sum of
// fewer numbers than fewest is filled up with zeros.
export function averaged(values: Values, up: readonly boolean[], points: number, fewest = 1): (number | null)[] {
  const sums = [0]
  const counts = [0]
  for (const [i, value] of values.entries()) {
    sums.push((sums[i] ?? 0) + (value ?? 0))
    counts.push((counts[i] ?? 0) + (value === null ? 0 : 1))
  }
  const between = (totals: number[], from: number, to: number) => (totals[to] ?? 0) - (totals[from] ?? 0)
  const result: (number | null)[] = values.map(() => null)
  for (const [begin, end] of runsOf(up.slice(0, values.length))) {
    for (let i = begin; i < end; i++) {
      const from = Math.max(i + 1 - points, begin)
      const count = between(counts, from, i + 1)
      result[i] = count > 0 ? between(sums, from, i + 1) / Math.max(count, fewest) : null
    }
  }
  return result
}

// smoothed averages a rate over a window. The window and the step between two values are in seconds.
export const smoothed = (rate: Values, up: readonly boolean[], step: number, window: number): (number | null)[] =>
  averaged(rate, up, window / step, Math.min(window, shortestUptime) / step)

// newestWindow returns the seconds that the newest average covers, which are fewer soon after a start.
export function newestWindow(up: readonly boolean[], step: number, window: number): number {
  const [begin, end] = runsOf(up).at(-1) ?? [0, Infinity]
  return Math.min(window, Math.max((end - begin) * step, shortestUptime))
}

// roughnessOf returns the ups and downs that a line would have if it filled its chart, in units of its
// height. One burst does not count as the height, or it would excuse the sawtooth beside it.
function roughnessOf(values: Values): number {
  const numbers = values.filter((v) => v !== null)
  const sum = numbers.reduce((a, b) => a + b, 0)
  if (sum === 0) {
    return 0
  }
  const height = Math.min(Math.max(...numbers), (3 * sum) / numbers.length)
  const travel = numbers.reduce((total, n, i) => total + Math.abs(n - (numbers[i - 1] ?? n)), 0)
  return (travel / height) * (values.length / numbers.length)
}

const highestOf = (lines: readonly Values[]) => Math.max(0, ...lines.map((l) => Math.max(0, ...l.map((v) => v ?? 0))))

// windowFor returns the shortest window that makes all lines readable, and else the longest one that is
// allowed. It is a multiple of the step between two values. All three are in seconds.
export function windowFor(lines: readonly Values[], up: readonly boolean[], step: number, longest: number): number {
  const allowed = [step, ...windows.filter((w) => w > step && w % step === 0 && w <= longest)]
  const suits = (seconds: number) => {
    const rates = lines.map((l) => smoothed(l, up, step, seconds))
    const hasEnough = seconds >= 60 || highestOf(rates) * seconds >= fewestMessages
    return hasEnough && rates.every((l) => roughnessOf(l) <= maxRoughness)
  }
  return allowed.find(suits) ?? Math.max(...allowed)
}

// unitFor returns the unit of time in which the highest of some rates per second is a handy number.
export function unitFor(lines: readonly Values[]): { name: string; seconds: number } {
  const highest = highestOf(lines)
  if (highest >= 5) {
    return { name: 's', seconds: 1 }
  }
  return highest === 0 || highest >= 1 / 120 ? { name: 'min', seconds: 60 } : { name: 'h', seconds: 3600 }
}
