import { expect, test } from 'vitest'
import { historyName } from './history'

test('a history gets a valid name that replaces no stream', () => {
  expect(historyName('#', [])).toBe('history')
  expect(historyName('home/+/living room/#', [])).toBe('history-home-living-room')
  expect(historyName('温度/#', [{ name: 'history' }, { name: 'history-2' }])).toBe('history-3')
  expect(historyName('x'.repeat(500), [])).toMatch(/^[\w.-]{1,64}$/)
})
