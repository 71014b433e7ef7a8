import type { Curves } from '../api/history'

// The broker's history has rows of so many seconds, and a bucket has only those that are complete.
const resolutions = [300, 10, 1]

// countsOf turns the rates of buckets into the number of events in each. A bucket ends at its time.
// Its rate is the average of the seconds that were recorded, which are fewer in the first bucket after
// a start, and in the newest one.
export function countsOf(
  rates: readonly (number | null)[],
  { times, step }: Pick<Curves, 'times' | 'step'>,
  starts: readonly number[],
): (number | null)[] {
  const resolution = resolutions.find((seconds) => seconds <= step) ?? 1
  return rates.map((rate, i) => {
    if (rate === null || step === 1) {
      return rate
    }
    const time = times[i] ?? 0
    const begin = times[i - 1] ?? time - step
    const end = Math.max(time - (time % resolution), begin + resolution)
    const start = rates[i - 1] === null ? starts.find((s) => begin < s && s < end) : undefined
    return rate * (end - (start ?? begin))
  })
}
