import { expect, test } from 'vitest'
import { modeOf, withMode } from './modes'
import { freeName, silenceAfter, silenceFlow } from './notifications'

test('a topic becomes a valid name that replaces nothing, and stays text in the statement', () => {
  expect(freeName("silent-a/it's ü/#", [{ name: 'silent-a-it-s' }])).toBe('silent-a-it-s-2')
  expect(silenceFlow('c', "a' OR 'b", '15m').sql).toBe("SELECT topic\nFROM 'a'' OR ''b'")
})

test('a topic that sends rarely gets a longer period', () => {
  const at = (topic: string, hour: number) => ({ topic, time: `2030-01-01T0${hour}:00:00Z` })
  expect(silenceAfter([])).toBe(15)
  expect(silenceAfter([at('a', 3), at('b', 2), at('a', 1)])).toBe(360)
})

test('another mode keeps the key, and removes the keys of the old mode', () => {
  const flow = { sql: 'x', key: 'clientid', throttle: '1s', changes: true, deadband: 1 }
  expect(modeOf(flow)).toBe('throttle')
  expect(withMode(flow, 'window')).toEqual({ sql: 'x', key: 'clientid' })
  expect(withMode(flow, 'each')).toEqual({ sql: 'x' })
})
