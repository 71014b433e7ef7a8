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

// valuesAt returns the newest values of a client with a mount point. Clients below other mount points
// may have the same id.
export const valuesAt = (values: readonly Value[] | undefined, mount: string | undefined): Value[] =>
  newestOfEachTopic((values ?? []).filter((v) => (mount ? v.topic.startsWith(mount) : !v.topic.startsWith('$tenant/'))))

export const textOf = (v: Value): string => (v.payload ? preview(fromBase64(v.payload)) : '')

const mostInBrief = 3

// briefOf names a value by the last level of its topic. The fields of a JSON object have their own names.
function briefOf(v: Value): string {
  const text = textOf(v)
  if (text.startsWith('{"')) {
    return text
      .replace(/[{}]|"(?!:)/g, '')
      .replace(/": ?/g, ' ')
      .replace(/, ?/g, ', ')
  }
  return `${v.topic.split('/').at(-1)} ${text}`
}

// inBrief returns the first values in one line.
export const inBrief = (values: readonly Value[]): string => values.slice(0, mostInBrief).map(briefOf).join(' · ')
