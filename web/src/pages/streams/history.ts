import type { Stream } from './queries'

// historyDefinition returns the stream that the button "Keep history" creates. It never makes the
// broker refuse a message, and it is small enough for an SD card.
export const historyDefinition = (filter: string) => ({
  filters: [filter],
  keep: 10_000,
  max_topics: 5000,
  max_age: '7d',
  max_bytes: '256M',
  store_full: 'drop' as const,
})

// historyName returns a name for the history of a filter that none of the streams has.
export function historyName(filter: string, streams: readonly Pick<Stream, 'name'>[]): string {
  const words = filter.match(/[A-Za-z0-9_]+/g) ?? []
  const base = ['history', ...words].join('-').slice(0, 56)
  const taken = new Set(streams.map((s) => s.name))
  let name = base
  for (let n = 2; taken.has(name); n++) {
    name = `${base}-${n}`
  }
  return name
}
