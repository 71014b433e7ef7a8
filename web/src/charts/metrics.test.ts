import { expect, test } from 'vitest'
import { metricsOf } from './metrics'

const series = { connections: [1, 1], dropped: [0.37, 2], recorded_seconds: [100, 3] }
const curves = { times: [120, 123], step: 120, series }
const range = { seconds: 86_400 }

test('counts go by the recorded seconds', () => {
  expect(metricsOf(curves, range, 'connections').countsOf('dropped')).toEqual([37, 6])
})

test('the note of a chart names the nodes whose share is missing', () => {
  const noteWithout = (...missing: string[]) => metricsOf({ ...curves, missing }, range, 'connections').noted('Sums')
  expect(noteWithout()).toBe('Sums')
  expect(noteWithout('b')).toMatch(/^Sums\. The share of the node b is missing/)
  expect(noteWithout('b', 'c')).toMatch(/nodes b, c are missing/)
})
