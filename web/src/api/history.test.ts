import { expect, test } from 'vitest'
import { joined, stepFor } from './history'

test('newer numbers are added, and old ones leave', () => {
  const old = { times: [10, 11, 12], step: 1, series: { a: [1, 2, 3], b: [4, null, 6] } }
  const add = { times: [12, 13], step: 1, series: { a: [3, 4] } }
  expect(joined(old, add, 3)).toEqual({
    times: [11, 12, 13],
    step: 1,
    series: { a: [2, 3, 4], b: [null, 6, null] },
  })
  expect(joined(old, { times: [12], step: 1, series: { a: [9] } }, 3)).toBe(old)
})

test('a second that was not recorded yet does not stay a gap', () => {
  const old = { times: [10, 11, 12], step: 1, series: { a: [null, 2, null] } }
  expect(joined(old, { times: [12, 13], step: 1, series: { a: [3, 4] } }, 9).series.a).toEqual([null, 2, 3, 4])
})

test('the nodes that are missing from newer numbers are named', () => {
  const old = { times: [10], step: 1, series: { a: [2] } }
  expect(joined(old, { times: [11], step: 1, series: { a: [1] }, missing: ['b'] }, 9).missing).toEqual(['b'])
})

test('a bucket is as long as the range and the age of the numbers demand', () => {
  const week = 7 * 86_400
  expect([900, 3600, 86_400, week].map((seconds) => stepFor(seconds, seconds))).toEqual([1, 10, 120, 900])
  expect([60, 3600, week].map((age) => stepFor(60, age))).toEqual([1, 10, 300])
})
