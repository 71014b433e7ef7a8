import { afterEach, expect, test, vi } from 'vitest'
import { fromLocalTime, recentTime, toLocalTime } from './time'

afterEach(() => vi.unstubAllEnvs())

test('a field has the local time, in summer and in winter', () => {
  vi.stubEnv('TZ', 'Europe/Berlin')
  expect(toLocalTime('2026-07-01T01:12:00.5Z')).toBe('2026-07-01T03:12:00')
  expect(fromLocalTime('2026-01-01T03:12')).toBe('2026-01-01T02:12:00.000Z')
})

test('a text that is no time gives an empty one', () => {
  expect([toLocalTime(''), toLocalTime('yesterday'), fromLocalTime('')]).toEqual(['', '', ''])
})

test('only the times of other days have a date', () => {
  const now = new Date('2026-03-10T12:00:00Z')
  expect(recentTime('2026-03-10T12:00:00Z', now)).toMatch(/^\d\d:\d\d:00$/)
  expect(recentTime('2026-03-05T12:00:00Z', now)).toMatch(/^\d Mar \d\d:\d\d:00$/)
})
