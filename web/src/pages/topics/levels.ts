import type { Schemas } from '../../api/client'
import type { TappedMessage } from '../../api/live'

export type Topic = Schemas['Topic']
export type Node = Topic & {
  name: string
  depth: number
  open: boolean
  below: number // topics, without itself
  more?: boolean
}

// A Level has the topics directly below a prefix, which is empty or ends with a slash.
export type Level = { items: readonly Topic[]; more?: boolean }

export const byTopic = (a: Topic, b: Topic): number => (a.topic < b.topic ? -1 : 1)

// storedTopic returns the topic of a message from a stream. It has no rate and no count.
export function storedTopic(m: TappedMessage): Topic {
  return { topic: m.topic, topics: 1, messages: 0, rate: 0, retained: false, last: m }
}

// storedLevel returns the level below a prefix, given the last message of each topic.
export function storedLevel(messages: readonly TappedMessage[], prefix: string): Topic[] {
  const level = new Map<string, Topic>()
  for (const m of messages.filter(({ topic }) => topic.startsWith(prefix))) {
    const end = m.topic.indexOf('/', prefix.length)
    const topic = end < 0 ? m.topic : m.topic.slice(0, end)
    const old = level.get(topic)
    level.set(topic, { ...storedTopic(m), topic, topics: (old?.topics ?? 0) + 1, last: end < 0 ? m : old?.last })
  }
  return [...level.values()].sort(byTopic)
}

// countBelow returns the number of topics below one.
const countBelow = (t: Topic) => t.topics - (t.last || t.retained ? 1 : 0)

// withStored adds to live topics the ones that only a stream knows, and the values that they lack.
export function withStored(live: readonly Topic[], stored: readonly Topic[]): readonly Topic[] {
  if (stored.length === 0) {
    return live
  }
  const all = new Map(stored.map((t) => [t.topic, t]))
  for (const t of live) {
    const past = all.get(t.topic)
    const last = t.last ?? past?.last
    const below = Math.max(countBelow(t), past ? countBelow(past) : 0)
    all.set(t.topic, { ...t, last, topics: below + (last || t.retained ? 1 : 0) })
  }
  return [...all.values()].sort(byTopic)
}

// nodesOf returns the rows of a tree: the top level, and below each open topic its own level.
export function nodesOf(levelAt: (prefix: string) => Level, open: ReadonlySet<string>): Node[] {
  const nodes: Node[] = []
  const add = (prefix: string, depth: number) => {
    const level = levelAt(prefix)
    for (const t of level.items) {
      const isOpen = open.has(t.topic + '/')
      nodes.push({ ...t, name: t.topic.slice(prefix.length), depth, open: isOpen, below: countBelow(t) })
      if (isOpen) {
        add(t.topic + '/', depth + 1)
      }
    }
    const last = nodes.at(-1)
    if (level.more && last) {
      last.more = true
    }
  }
  add('', 0)
  return nodes
}

// withoutSystem leaves out the rows of the broker's own topics.
export const withoutSystem = (nodes: readonly Node[]): Node[] => nodes.filter((n) => !isSystem(n.topic))

export const isSystem = (topic: string): boolean => topic === '$SYS' || topic.startsWith('$SYS/')

// flatNode returns the row of a topic in the result of a search.
export const flatNode = (t: Topic): Node => ({ ...t, name: t.topic, depth: 0, open: false, below: 0 })

// searchStored returns the topics whose names contain a text, in any case.
export function searchStored(messages: readonly TappedMessage[], text: string): Topic[] {
  const wanted = text.toLowerCase()
  return messages
    .filter((m) => m.topic.toLowerCase().includes(wanted))
    .map(storedTopic)
    .sort(byTopic)
}

// isOfTenants reports whether a topic is in the branch that has the topics of all tenants.
export const isOfTenants = (topic: string): boolean => topic === '$tenant' || topic.startsWith('$tenant/')
