import { expect, test } from 'vitest'
import { countsOf, withWholeEnd } from './counts'

test('the counts of buckets add up to the number of events', () => {
  expect(countsOf([null, 0, 100, 0], [1, 1, 1, 1])).toEqual([null, 0, 100, 0])
  expect(countsOf([0, 10, 0], [10, 10, 10])).toEqual([0, 100, 0])
})

test('a bucket counts neither the time before a start nor the future', () => {
  expect(countsOf([null, 2, 1, 5], [120, 50, 120, 20])).toEqual([null, 100, 120, 100])
})

test('buckets that share a row have whole counts', () => {
  expect(countsOf([0.6, 0.6, 0.6, 0.6, 0.6], [1, 1, 1, 1, 1])).toEqual([1, 0, 1, 0, 1])
})

test('a bucket that has just begun is no spike', () => {
  expect(withWholeEnd([1, 1, 11, null], [10, 10, 1, 10], 10)).toEqual([1, 1, 2, null])
  expect(withWholeEnd([null, 3], [10, 1], 10)).toEqual([null, 3])
  expect(withWholeEnd([], [], 10)).toEqual([])
})
