import { expect, test } from 'vitest'
import { countsOf } from './counts'

test('the counts of buckets add up to the number of events', () => {
  expect(countsOf([null, 0, 100, 0], { times: [1, 2, 3, 4], step: 1 }, [1])).toEqual([null, 0, 100, 0])
  expect(countsOf([0, 10, 0], { times: [10, 20, 30], step: 10 }, [])).toEqual([0, 100, 0])
})

test('a bucket counts neither the time before a start nor the future', () => {
  const buckets = { times: [120, 240, 360, 384.5], step: 120 }
  expect(countsOf([null, 2, 1, 5], buckets, [190])).toEqual([null, 100, 120, 100])
})
