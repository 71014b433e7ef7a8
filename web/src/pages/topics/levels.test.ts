import { expect, test } from 'vitest'
import { nodesOf, searchStored, storedLevel, withStored, type Topic } from './levels'

const stored = ['b', 'a/x/1', 'a', 'a/y', '/c'].map((topic) => ({
  topic,
  size: 1,
  qos: 0,
  time: '',
  messages: 1,
  payload: topic,
}))

test('the last messages of topics make a tree', () => {
  const nodes = nodesOf((prefix) => ({ items: storedLevel(stored, prefix) }), new Set(['a/', '/']))
  expect(nodes.map((n) => [n.name, n.depth, n.below, n.last?.payload])).toEqual([
    ['', 0, 1, undefined],
    ['c', 1, 0, '/c'],
    ['a', 0, 2, 'a'],
    ['x', 1, 1, undefined],
    ['y', 1, 0, 'a/y'],
    ['b', 0, 0, 'b'],
  ])
})

test('a live topic keeps its numbers and its value, and gets the branches that only a stream knows', () => {
  const live: Topic[] = [
    { topic: 'a', topics: 1, messages: 7, rate: 1, retained: false, last: { qos: 0, size: 1, payload: 'new' } },
  ]
  const nodes = nodesOf((prefix) => ({ items: withStored(live, storedLevel(stored, prefix)) }), new Set())
  expect(nodes.map((n) => [n.topic, n.messages, n.below, n.last?.payload])).toEqual([
    ['', 0, 1, undefined],
    ['a', 7, 2, 'new'],
    ['b', 0, 0, 'b'],
  ])
})

test('a search finds stored topics by a part of their names', () => {
  expect(searchStored(stored, 'A/').map((t) => t.topic)).toEqual(['a/x/1', 'a/y'])
})
