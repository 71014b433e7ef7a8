import { expect, test } from 'vitest'
import { added, csvOf, type Came } from './messages'

const came = (topic: string, time = 't') => ({ topic, size: 1, qos: 0, time, messages: 1 })

test('the newest message comes first, and what is lost is counted', () => {
  const one = added({ all: [], count: 0, lost: 0 }, [came('a'), came('b')], 0)
  const two = added(one, [came('c')], 5)
  expect(two.all.map((m) => [m.topic, m.key])).toEqual([
    ['c', 3],
    ['b', 2],
    ['a', 1],
  ])
  expect(two.lost).toBe(5)
})

test('a payload is no formula for a spreadsheet', () => {
  const m = { ...came('a'), key: 1 } as Came
  expect(csvOf([m], () => '=1+1')).toContain(`"'=1+1"`)
  for (const text of ['-1+SUM(A1:A9)', '-.5*A1', ' =1+1', '\n=1', '\uff1d1+1']) {
    expect(csvOf([m], () => text)).toContain(`"'${text}"`)
  }
  expect(csvOf([m], () => '-21.5')).toContain('"-21.5"')
  expect(csvOf([m], () => 'say "hi"')).toContain('"say ""hi"""')
})
