import { expect, test } from 'vitest'
import { Problem } from '../api/client'
import { hasStalled, pauseAfter, type Values } from './buckets'

const whole: Values = { series: [], step: 60 }
const before = (partialBefore: number): Values => ({ ...whole, partial: true, partialBefore })
const pause = (last: Values | undefined, next: Values) => pauseAfter({ ...next, stalled: hasStalled(last, next) }, null)

test('a partial answer is repeated soon only while it gets further', () => {
  expect(pause(undefined, before(600))).toBe(500)
  expect(pause(whole, before(600))).toBe(500)
  expect(pause(before(600), before(540))).toBe(500)
  expect(pause(before(600), before(600))).toBe(30_000)
  expect(pause(before(600), before(660))).toBe(30_000)
  expect(pause(before(600), whole)).toBe(5000)
})

test('an error after a partial answer ends the fast requests', () => {
  expect(pauseAfter(before(600), new Problem(422, 'range_too_large', ''))).toBe(30_000)
  expect(pauseAfter(before(600), new Problem(503, 'unavailable', ''))).toBe(5000)
})
