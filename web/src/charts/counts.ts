type Values = readonly (number | null)[]

// countsOf turns the rates of buckets into the number of events in each, given their recorded seconds.
// Where buckets are shorter than the rows of the broker's history, they share a row's events. A fraction
// is then carried over to the next bucket, so that each count is whole and their sum stays exact.
export function countsOf(rates: Values, recorded: readonly number[]): (number | null)[] {
  let total = 0
  return rates.map((rate, i) => {
    if (rate === null) {
      return null
    }
    const before = Math.round(total)
    total += rate * (recorded[i] ?? 0)
    return Math.round(total) - before
  })
}

// withWholeEnd returns rates whose last one is about a whole step. A bucket that has just begun borrows
// the rest from the one before it, or else a single message would look like a high rate.
export function withWholeEnd(rates: Values, recorded: readonly number[], step: number): Values {
  const last = rates.findLastIndex((rate) => rate !== null)
  const own = recorded[last] ?? step
  const previous = rates[last - 1]
  if (own >= step || typeof previous !== 'number') {
    return rates
  }
  const borrowed = Math.min(step - own, recorded[last - 1] ?? 0)
  const whole = ((rates[last] ?? 0) * own + previous * borrowed) / (own + borrowed)
  return rates.map((rate, i) => (i === last ? whole : rate))
}
