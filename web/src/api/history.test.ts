import { expect, test } from 'vitest'
import { joined } from './history'

test('newer numbers are added, and old ones leave', () => {
  const old = { times: [10, 11, 12], series: { a: [1, 2, 3], b: [4, null, 6] } }
  const add = { times: [12, 13], series: { a: [3, 4] } }
  expect(joined(old, add, 3)).toEqual({
    times: [11, 12, 13],
    series: { a: [2, 3, 4], b: [null, 6, null] },
  })
  expect(joined(old, { times: [12], series: { a: [9] } }, 3)).toBe(old)
})
