import type { TappedMessage } from '../../api/live'

// A stream has times in milliseconds and live messages have finer ones, so the times of two copies
// of a message can differ by this many milliseconds.
const tolerance = 2

// A live message has only the beginning of a long payload. This many characters of Base64 are compared.
const comparedPayload = 256

const signatureOf = (m: TappedMessage) => JSON.stringify([m.topic, m.size, m.payload?.slice(0, comparedPayload) ?? ''])

// joinMessages merges two lists, each with the newest message first, and leaves out the second
// list's copy of a message that is in both. Equal messages that were published twice stay two.
export function joinMessages<M extends TappedMessage>(first: readonly M[], second: readonly M[]): M[] {
  const unmatched = new Map<string, number[]>()
  for (const m of first) {
    const signature = signatureOf(m)
    const times = unmatched.get(signature) ?? []
    times.push(Date.parse(m.time))
    unmatched.set(signature, times)
  }
  const joined = [...first]
  for (const m of second) {
    const times = unmatched.get(signatureOf(m)) ?? []
    const time = Date.parse(m.time)
    const copy = times.findIndex((other) => Math.abs(other - time) <= tolerance)
    if (copy < 0) {
      joined.push(m)
    } else {
      times.splice(copy, 1)
    }
  }
  return joined
    .map((m) => ({ m, time: Date.parse(m.time) }))
    .sort((a, b) => b.time - a.time)
    .map(({ m }) => m)
}
