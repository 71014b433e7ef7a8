import { useAddress, type Search } from '../app/where'
import { timeAt } from '../format/time'

// A Range is so many seconds up to an end, in seconds since 1970. Without an end it lasts until now.
export type Range = { seconds: number; end?: number }

const day = 86_400

// presets are the ranges that the parameter range of an address may name.
export const presets = [
  { name: '15m', title: '15 min', seconds: 15 * 60 },
  { name: '1h', title: '1 h', seconds: 3600 },
  { name: '6h', title: '6 h', seconds: 6 * 3600 },
  { name: '24h', title: '24 h', seconds: day },
  { name: '7d', title: '7 d', seconds: 7 * day },
  { name: '30d', title: '30 d', seconds: 30 * day },
] as const

export const lastQuarterHour: Range = { seconds: presets[0].seconds }
export const lastDay: Range = { seconds: day }
export const lastWeek: Range = { seconds: 7 * day }

const shortest = 5
const longest = 366 * day

// Chosen has no range if the address names none, or a wrong one.
export type Chosen = { range?: Range; mistake?: string }

// rangeIn returns the range of an address. from and to, which a zoom sets, precede the preset.
export function rangeIn({ range: name, from, to }: Search): Chosen {
  const preset = presets.find((p) => p.name === name)
  const range = preset && { seconds: preset.seconds }
  if (from ?? to) {
    const end = Date.parse(to ?? '') / 1000
    const seconds = end - Date.parse(from ?? '') / 1000
    return seconds >= shortest && seconds <= longest
      ? { range: { seconds, end } }
      : { range, mistake: `“From” must be between ${shortest} seconds and a year before “To”.` }
  }
  if (name && !preset) {
    return { mistake: `The range in the address must be one of ${presets.map((p) => p.name).join(', ')}.` }
  }
  return { range }
}

// zoomedTo returns the parameters of an address for the whole seconds around a time.
export function zoomedTo(from: number, to: number): Search {
  const end = Math.ceil(to)
  return { from: timeAt(Math.min(Math.floor(from), end - shortest)), to: timeAt(end) }
}

// useRange returns the range of the page's charts, and a function that zooms them.
export function useRange(): Chosen & { zoom: (from: number, to: number) => void } {
  const [search, setSearch] = useAddress()
  return { ...rangeIn(search), zoom: (from, to) => setSearch(zoomedTo(from, to)) }
}

// periodOf returns the beginning and the end of a range.
export function periodOf({ seconds, end }: Range, now = Date.now() / 1000): [from: number, to: number] {
  return [(end ?? now) - seconds, end ?? now]
}
