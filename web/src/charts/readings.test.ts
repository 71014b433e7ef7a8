import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { bare } from './fields'
import { readingsOf, tooLargeNote, whyNoChart } from './readings'
import { linesOf, seriesOf } from './series'

const read = (...payloads: string[]) =>
  readingsOf(payloads.map((payload) => ({ topic: 'a', time: '2026-03-10T12:00:00.001Z', payload: btoa(payload) })))
const numbersIn = (payload: string) => Object.fromEntries(read(payload)[0]?.numbers ?? [])

test('the last message of a burst within a millisecond is the value of the line', () => {
  const { lines } = linesOf(seriesOf(read('1100', '1099', '1098'), [bare]), [bare], [], 0)
  expect(lines[0]?.values).toEqual([1100])
})

test('the states of a switch are 1 and 0', () => {
  const states = ['ON', 'off\n', 'True', 'false', '"On"', 'online'].map((payload) => numbersIn(payload)[bare])
  expect(states).toEqual([1, 0, 1, 0, 1, undefined])
  expect(numbersIn('{"POWER":"OFF","open":true,"name":"x"}')).toEqual({ POWER: 0, open: 1 })
})

test('a failed measurement and a trailing NUL do not hide the other fields', () => {
  expect(numbersIn('{"temp":nan,"hum":52}\0')).toEqual({ hum: 52 })
})

test('the console finds the same numbers as the broker', () => {
  const payloads = readFileSync('../internal/stream/bucket/testdata/payloads.json', 'utf8')
  for (const [payload, numbers] of Object.entries(JSON.parse(payloads) as Record<string, unknown>)) {
    expect(numbersIn(payload), payload).toEqual(numbers)
  }
})

test('what is not charted has a reason', () => {
  expect(['1e308', '{"id":"007"}', 'ring'].map(numbersIn)).toEqual([{}, {}, {}])
  expect(whyNoChart(read('1e308'))).toBe(tooLargeNote)
  expect(whyNoChart(read('{"21":"ring"}'))).toContain('needs numbers')
})
