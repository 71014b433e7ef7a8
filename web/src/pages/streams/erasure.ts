import type { Schemas } from '../../api/client'

export type Erasure = Schemas['Erasure']
type Holder = Schemas['ErasureHolder']

export const maxTopics = 20

// addPage returns the sum of the pages of an erasure or of its preview, with one more.
export function addPage(sum: Erasure, page: Erasure): Erasure {
  const holders = new Map<string, Holder>()
  for (const h of [...sum.holders, ...page.holders]) {
    const key = `${h.kind} ${h.name}`
    const earlier = holders.get(key)
    holders.set(key, { ...h, messages: h.messages + (earlier?.messages ?? 0), error: h.error ?? earlier?.error })
  }
  const topics = [...new Set([...sum.topics, ...page.topics])].slice(0, maxTopics)
  return { ...page, holders: [...holders.values()], topics }
}

// followPages adds up the pages that send returns, until the last one, or until goOn returns false.
export async function followPages(
  send: (cursor?: string) => Promise<Erasure>,
  goOn: (sum: Erasure) => boolean = () => true,
): Promise<Erasure> {
  let sum: Erasure = { holders: [], topics: [] }
  do {
    sum = addPage(sum, await send(sum.cursor))
  } while (sum.cursor && goOn(sum))
  return sum
}

export const countOf = (sum: Erasure): number => sum.holders.reduce((n, h) => n + h.messages, 0)

// isUnfinished reports whether streams may have further messages than a sum says.
export const isUnfinished = (sum: Erasure): boolean => Boolean(sum.cursor) || sum.holders.some((h) => h.error)

// streamOf returns the name of the first stream that has messages.
export const streamOf = (sum: Erasure): string | undefined =>
  sum.holders.find((h) => h.kind === 'stream' && h.messages > 0)?.name
