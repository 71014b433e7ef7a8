import { expect, test } from 'vitest'
import { fieldsIn, fieldsText, rankedFields } from './fields'

function opensOn(payloadOf: (i: number) => Record<string, number>, count = 6, topics = 1) {
  const readings = Array.from({ length: count }, (_, i) => ({
    topic: String(i % topics),
    time: i,
    numbers: new Map(Object.entries(payloadOf(i))),
  }))
  return rankedFields(readings)[0]
}

const wave = (i: number) => 20 + Math.sin(i)

test('a chart opens on a measurement that changes', () => {
  const others = (i: number) => ({
    sensorId: 7 + (i % 2),
    firmware: 3,
    at: 1_790_000_000 + 10 * i,
    uptime: 10 * i,
    packet: i,
    bytes: 17 * i * i,
    linkquality: 90 + (i % 3),
    humidity: 40,
  })
  expect(opensOn((i) => ({ ...others(i), flow: wave(i) }))).toBe('flow')
  expect(opensOn((i) => ({ ...others(i), temperature: 20 + i }))).toBe('temperature')
})

test('a counter is better than a constant, but not than a measurement', () => {
  expect(opensOn((i) => ({ id: 7, firmware: 3, seq: i }))).toBe('seq')
  expect(opensOn((i) => ({ seq: i, kWh: 1000 + 0.3 * i }))).toBe('kWh')
  expect(opensOn((i) => ({ seq: i, temperature: 21 }))).toBe('temperature')
  expect(opensOn(() => ({ ts: 1_790_000_000, id: 7, flow: 2 }), 1)).toBe('flow')
})

test('a difference between two topics is no change', () => {
  expect(opensOn((i) => ({ floor: i % 2, flow: wave(i) }), 8, 2)).toBe('flow')
})

test('any field fits into an address', () => {
  const fields = ['a,b', '50%2C', '.']
  expect(fieldsIn(fieldsText(fields))).toEqual(fields)
})
