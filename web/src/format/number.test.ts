import { expect, test } from 'vitest'
import { brief, bytes, exact, plural, rate, short, span } from './number'

test('numbers have as many digits as somebody can read at a glance', () => {
  expect([0, 7, 999, 1000, 93_345, 127_600, 1_234_567].map(short)).toEqual([
    '0',
    '7',
    '999',
    '1k',
    '93.3k',
    '128k',
    '1.2M',
  ])
  expect([0, 0.01, 0.42, 5.4, 416, 1600].map(rate)).toEqual(['0', '<0.1', '0.4', '5.4', '416', '1.6k'])
  expect([12, 3400, 1_200_000].map(bytes)).toEqual(['12 B', '3.4 kB', '1.2 MB'])
  expect(exact(10_000)).toBe('10,000')
})

test('durations have one unit', () => {
  expect([0, 8, 90, 47 * 60, 29 * 3600, 8 * 86_400].map(span)).toEqual(['0 s', '8 s', '1 min', '47 min', '29 h', '8 d'])
  expect([0.0004, 0.012, 1.5].map(brief)).toEqual(['0.4 ms', '12 ms', '1.5 s'])
  expect([1, 2].map((n) => plural(n, 'client'))).toEqual(['1 client', '2 clients'])
})
