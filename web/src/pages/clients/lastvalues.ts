import { rankedFields } from '../../charts/fields'
import { fromBase64, preview } from '../../format/payload'

// A Value is a message that a client has published. Its payload is in Base64.
export type Value = { topic: string; client?: string; time?: string; payload?: string }

const millisecondsOf = (v: Value) => (v.time ? Date.parse(v.time) : 0)

// newestOfEachTopic returns one value for each topic, the newest first.
export function newestOfEachTopic(values: readonly Value[]): Value[] {
  const newest = new Map<string, Value>()
  for (const v of [...values].sort((a, b) => millisecondsOf(b) - millisecondsOf(a))) {
    if (!newest.has(v.topic)) {
      newest.set(v.topic, v)
    }
  }
  return [...newest.values()]
}

// byClient groups values by the id of their publisher.
export function byClient(values: readonly Value[]): Map<string, Value[]> {
  const groups = new Map<string, Value[]>()
  for (const v of values) {
    if (v.client) {
      const group = groups.get(v.client) ?? []
      group.push(v)
      groups.set(v.client, group)
    }
  }
  return groups
}

// isFrom reports whether a topic belongs to the client with a mount point, and not to a twin: a client
// with the same id and another mount point. A message has only the id, so the longest mount point wins.
export function isFrom(topic: string, mount = '', twinMounts: readonly string[] = []): boolean {
  const isTwin = (other: string) => other.length > mount.length && topic.startsWith(other)
  return topic.startsWith(mount) && !['$tenant/', ...twinMounts].some(isTwin)
}

// valuesAt returns the newest of the values of an id that belong to the client with a mount point.
export const valuesAt = (
  values: readonly Value[] | undefined,
  mount: string | undefined,
  twinMounts?: readonly string[],
): Value[] => newestOfEachTopic((values ?? []).filter((v) => isFrom(v.topic, mount, twinMounts)))

export const textOf = (v: Value): string => (v.payload ? preview(fromBase64(v.payload)) : '')

const mostInBrief = 3

const longestParsed = 16_384 // characters of Base64

// fieldsOf returns the fields of a JSON value by their paths.
function fieldsOf(value: unknown, path: readonly string[] = []): [string, unknown][] {
  if (value === null || typeof value !== 'object' || Array.isArray(value)) {
    return [[path.join('.'), value]]
  }
  return Object.entries(value).flatMap(([name, part]) => fieldsOf(part, [...path, name]))
}

// ranked orders the fields of one message as a chart would, if each of them changed. That leaves the
// names to decide, so measurements come first, and ids and times last.
function ranked(fields: ReadonlyMap<string, unknown>): string[] {
  const readingAt = (time: number) => ({
    topic: '',
    time,
    numbers: new Map([...fields].map(([path, value]) => [path, time + (typeof value === 'number' ? value : 0)])),
  })
  return rankedFields([readingAt(0), readingAt(1)])
}

// fieldsInBrief returns the fields of a JSON object in one line, or nothing for another payload.
function fieldsInBrief(v: Value): string | undefined {
  if (!v.payload || v.payload.length > longestParsed || !textOf(v).startsWith('{')) {
    return undefined
  }
  try {
    const fields = new Map(fieldsOf(JSON.parse(new TextDecoder().decode(fromBase64(v.payload)))))
    const shown = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value))
    return ranked(fields)
      .map((path) => `${path} ${shown(fields.get(path))}`)
      .join(', ')
  } catch {
    return undefined // It only begins like JSON.
  }
}

// briefOf names a value by the last level of its topic. The fields of a JSON object have their own names.
const briefOf = (v: Value): string => fieldsInBrief(v) || `${v.topic.split('/').at(-1)} ${textOf(v)}`

// inBrief returns the first values in one line.
export const inBrief = (values: readonly Value[]): string => values.slice(0, mostInBrief).map(briefOf).join(' · ')
