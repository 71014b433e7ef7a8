// The fields of payloads, and which of them is worth a chart.

// bare is the path of a payload that is a number by itself, as the API writes it.
export const bare = '.'

// maxFields is how many fields the API reads at once.
export const maxFields = 8

// A Reading has the numbers of one message, by their paths. Its time is in seconds since 1970.
export type Reading = { topic: string; time: number; numbers: ReadonlyMap<string, number> }

export const nameOf = (field: string): string => (field === bare ? 'value' : field)

// fieldsIn and fieldsText convert between fields and the parameter of an address.
export const fieldsText = (fields: readonly string[]): string =>
  fields.map((field) => field.replaceAll('%', '%25').replaceAll(',', '%2C')).join()
export const fieldsIn = (text = ''): string[] =>
  [...new Set(text.split(','))].map((field) => field.replaceAll('%2C', ',').replaceAll('%25', '%'))

const wordsOf = (field: string) =>
  field
    .replace(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .split(/[^a-z0-9]+/)

const labelWord = /^(id|uid|serial|version|ts|time|timestamp|epoch|date|millis|seen|uptime)$/
const counterWord = /^(n|i|seq|sequence|count|counter|cnt|fcnt|index)$/
const healthWord = /^(rssi|snr|lqi|linkquality|signal|wifi|heap|battery)$/
const quantityWord = /^(temp|temperature|hum|humidity|pressure|power|co2|lux|illuminance|moisture|level|value)$/

// The kinds of fields, the most interesting one first.
const kinds = ['quantity', 'changing', 'total', 'health', 'steady quantity', 'counter', 'constant', 'label'] as const

// Such a number is a time of our decades, in seconds or milliseconds since 1970.
const isTimestamp = (n: number) => (n > 1e9 && n < 4e9) || (n > 1e12 && n < 4e12)

// kindOf judges a field by its name, and by its changes from each message of a topic to the next.
function kindOf(field: string, values: readonly number[], changes: readonly number[]): (typeof kinds)[number] {
  const words = wordsOf(field)
  const has = (pattern: RegExp) => words.some((word) => pattern.test(word))
  if (labelWord.test(words.at(-1) ?? '') || values.every(isTimestamp)) {
    return 'label'
  }
  const isQuantity = has(quantityWord) && !has(healthWord)
  if (changes.length === 0) {
    return isQuantity ? 'steady quantity' : 'constant'
  }
  if (isQuantity) {
    return 'quantity'
  }
  if (has(counterWord) || (changes.length > 1 && changes.every((change) => change === 1))) {
    return 'counter'
  }
  if (has(healthWord)) {
    return 'health'
  }
  return changes.length > 1 && changes.every((change) => change > 0) ? 'total' : 'changing'
}

// rankedFields returns the fields of some readings, which come the oldest first. The first field is
// the one that a chart opens on.
export function rankedFields(readings: readonly Reading[]): string[] {
  const fields = new Map<string, { values: number[]; changes: number[]; lastByTopic: Map<string, number> }>()
  for (const { topic, numbers } of readings) {
    for (const [field, value] of numbers) {
      const seen = fields.get(field) ?? { values: [], changes: [], lastByTopic: new Map<string, number>() }
      const change = value - (seen.lastByTopic.get(topic) ?? value)
      if (change !== 0) {
        seen.changes.push(change)
      }
      seen.values.push(value)
      seen.lastByTopic.set(topic, value)
      fields.set(field, seen)
    }
  }
  return [...fields]
    .map(([field, seen]) => ({
      field,
      rank: kinds.indexOf(kindOf(field, seen.values, seen.changes)),
      topics: seen.lastByTopic.size,
    }))
    .sort((a, b) => a.rank - b.rank || b.topics - a.topics)
    .map(({ field }) => field)
}
