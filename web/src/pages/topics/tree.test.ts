import { expect, test } from 'vitest'
import type { Topic } from './levels'
import { joined } from './tree'

const topic = (name: string, messages: number) => ({ topic: name, messages }) as Topic

test('a level takes new topics and new numbers', () => {
  const all = joined([topic('a', 1), topic('c', 1)], [topic('c', 2), topic('b', 1)])
  expect(all.map((t) => [t.topic, t.messages])).toEqual([
    ['a', 1],
    ['b', 1],
    ['c', 2],
  ])
})
