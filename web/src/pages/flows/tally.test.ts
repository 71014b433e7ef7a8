import { expect, test } from 'vitest'
import { addAnswer, failuresOf, verdictOf } from './tally'

const part = (read: number, passed: number, more = {}) => ({
  stream: 's',
  read,
  passed,
  results: passed,
  failed: 0,
  ...more,
})

test('the parts of a range add up, and a part is not taken for the whole', () => {
  const begun = addAnswer(undefined, part(10, 1, { first: 'a', last: 'b', next: 'cursor', failed: 1 }), [])
  expect(verdictOf(begun, 'in the last week')).toBe('This flow would have fired once in the part that was read so far.')
  const whole = addAnswer(addAnswer(begun, part(5, 2, { first: 'c', last: 'd', next: 'more' }), []), part(0, 0), [])
  expect(whole).toMatchObject({ read: 15, results: 3, first: 'a', last: 'd' })
  expect(verdictOf(whole, 'in the last week')).toBe('This flow would have fired 3 times in the last week.')
  expect(failuresOf(whole)).toBe('The statement failed for 1 message.')
})

test('an empty range differs from a flow that does not fire', () => {
  expect(verdictOf(addAnswer(undefined, part(0, 0), []), 'today')).toBe('No stored message matches FROM today.')
  expect(verdictOf(addAnswer(undefined, part(9, 0), []), 'today')).toBe('This flow would not have fired today.')
})
