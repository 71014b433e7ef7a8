import { expect, test } from 'vitest'
import { beginsDay, newer, type Event } from './events'

const event = (id: number, count = 1) => ({ id, count, seq: id, event: 'connected', client: 'c' }) as Event

test('an event that has happened again moves to the front', () => {
  const all = newer([event(3), event(2), event(1)], [event(2, 5), event(4)])
  expect(all.map((e) => [e.id, e.count])).toEqual([
    [4, 1],
    [2, 5],
    [3, 1],
    [1, 1],
  ])
})

test('the first event of each earlier day has its date', () => {
  const at = (time: string) => ({ ...event(1), time })
  const [today, old] = [at(new Date().toISOString()), at('2020-05-04T12:00:00Z')]
  expect([beginsDay(today), beginsDay(old), beginsDay(old, today), beginsDay(old, old)]).toEqual([
    false,
    true,
    true,
    false,
  ])
})
