// Payloads are read as the API's buckets read them, so that all ranges of a chart have the same fields.
import { fromBase64, numbersOf, textOf } from '../format/payload'
import { bare, type Reading } from './fields'

type Message = { topic: string; time: string; payload?: string }

// Parsed is a reading that also has the fields that are left out, by the reason.
export type Parsed = Reading & { tooLarge: readonly string[] }

const maxNumber = 1e290
const switchState = /^(on|true|off|false)$/i
const switchOn = /^(on|true)$/i
// Strings are matched too, so that the words within them stay as they are.
const stringOrNonFinite = /"[^"\\]*(?:\\.[^"\\]*)*"?|[+-]?\b(?:nan|inf|infinity|ovf)\b/gi
// A whole number with a leading zero or with more than 12 digits is more likely an id.
const measurement = /^[ \t\r\n]*[+-]?(?:0|[1-9]\d{0,11}|\d*\.\d+)(?:[eE][+-]?\d{1,2})?[ \t\r\n]*$/
const maxMeasurementLength = 64

const isMeasurement = (text: string) => text.length <= maxMeasurementLength && measurement.test(text)

const nonFiniteAsNull = (text: string) =>
  text.replace(stringOrNonFinite, (token) => (token.startsWith('"') ? token : 'null'))

function plainValue(_: string, value: unknown): unknown {
  if (typeof value !== 'string') return value
  if (switchState.test(value)) return switchOn.test(value)
  return isMeasurement(value) ? Number(value) : value
}

// plainJSON returns JSON in which switches are true or false and measurements have no quotes, or
// undefined if the text is something else.
function plainJSON(text: string): string | undefined {
  try {
    const value: unknown = switchState.test(text) || isMeasurement(text) ? text : JSON.parse(nonFiniteAsNull(text))
    return JSON.stringify(value, plainValue)
  } catch {
    return undefined
  }
}

function parse({ topic, time, payload }: Message): Parsed {
  const data = fromBase64(payload)
  const withoutTrailingNUL = data.subarray(0, data.findLastIndex(Boolean) + 1)
  const text = textOf(withoutTrailingNUL)?.trim() ?? ''
  const found = [...numbersOf(plainJSON(text))].map(([path, n]) => [path || bare, n] as const)
  return {
    topic,
    time: Date.parse(time) / 1000,
    numbers: new Map(found.filter(([, n]) => Math.abs(n) <= maxNumber)),
    tooLarge: found.filter(([, n]) => Math.abs(n) > maxNumber).map(([field]) => field),
  }
}

// parsed spares the page from parsing all of its messages again whenever one arrives.
const parsed = new WeakMap<Message, Parsed>()

function readingOf(m: Message): Parsed {
  const reading = parsed.get(m) ?? parse(m)
  parsed.set(m, reading)
  return reading
}

// readingsOf takes messages the newest first, and returns the oldest first, also within a millisecond.
export const readingsOf = (messages: readonly Message[]): Parsed[] =>
  messages
    .map(readingOf)
    .reverse()
    .sort((a, b) => a.time - b.time)

export const tooLargeNote = 'Numbers beyond ±1e290 are not charted.'

// whyNoChart explains readings that have no numbers.
export function whyNoChart(readings: readonly Parsed[]): string {
  if (readings.some((r) => r.tooLarge.length > 0)) {
    return tooLargeNote
  }
  return 'A chart needs numbers or switch states, alone or in JSON.'
}
