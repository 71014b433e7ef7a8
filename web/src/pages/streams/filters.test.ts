import { expect, test } from 'vitest'
import { branchOf, covers, overlaps } from './filters'

test.each([
  ['#', 'a/b', true, true],
  ['a/#', 'a', true, true],
  ['a/#', 'a/+/c', true, true],
  ['a/+', 'a/+', true, true],
  ['a/+', 'a/', true, true],
  ['a/+', 'a', false, false],
  ['a/+', 'a/#', false, true],
  ['a/b', 'a/+', false, true],
  ['a/+/c', '+/b/#', false, true],
  ['a/b', 'a/b/c', false, false],
  ['a/#', 'b/#', false, false],
  ['#', '$SYS/load', false, false],
  ['$tenant/a/#', '+/a/b', false, false],
  ['$tenant/a/#', '$tenant/a/b', true, true],
])('%s and %s: covers %s, overlaps %s', (outer, inner, covering, overlapping) => {
  expect(covers(outer, inner)).toBe(covering)
  expect(overlaps(outer, inner)).toBe(overlapping)
  expect(overlaps(inner, outer)).toBe(overlapping)
})

test('the branch of a topic is that of its parent', () => {
  expect(['a/b/c', 'a', '/a', 'a/+/c', 'a/#'].map(branchOf)).toEqual(['a/b/#', 'a/#', '/a/#', 'a/+/c', 'a/#'])
})
