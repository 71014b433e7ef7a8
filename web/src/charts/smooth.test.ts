import { expect, test } from 'vitest'
import { averaged, newestWindow, smoothed, unitFor, windowFor } from './smooth'

const seconds = Array.from({ length: 1200 }, (_, i) => i)
const up = seconds.map(() => true)
const rateOf = (periods: number[]) => seconds.map((s) => periods.filter((p, i) => (s + 7 * i) % p === 0).length)
const home = [10, 10, 15, 17, 20, 23, 30, 30, 41, 45, 60, 60]

test('the rate of a home becomes a steady line at its true height', () => {
  const rate = rateOf(home)
  const window = windowFor([rate], up, 1, 300)
  const truth = home.reduce((sum, period) => sum + 1 / period, 0)
  expect(window).toBeGreaterThanOrEqual(60)
  const errors = smoothed(rate, up, 1, window).map((value) => Math.abs((value ?? 0) / truth - 1))
  expect(Math.max(...errors.slice(20))).toBeLessThan(0.15)
  expect(unitFor([averaged(rate, up, window)]).name).toBe('min')
})

test('a burst does not bring the sawtooth back', () => {
  expect(windowFor([rateOf(home).with(600, 500)], up, 1, 300)).toBeGreaterThanOrEqual(30)
})

test('a steady high rate is left as it is, and a fleet that sends in step is not', () => {
  const steady = seconds.map((s) => (s < 600 ? 10_000 : 30_000) + (s % 7))
  expect(windowFor([steady], up, 1, 300)).toBe(1)
  expect(unitFor([steady]).name).toBe('s')
  expect(windowFor([seconds.map((s) => (s % 10 === 0 ? 5000 : 0))], up, 1, 300)).toBe(10)
})

test('the first messages of one sensor are not taken for a high rate', () => {
  expect(windowFor([rateOf([10]).slice(0, 15)], up, 1, 60)).toBe(60)
})

test('a long bucket is its own window', () => {
  expect(windowFor([rateOf(home)], up, 900, 600)).toBe(900)
})

test('the time in which the broker was down stays a gap, and lowers no average', () => {
  const values = [4, 0, 2, null, null, 8, 6]
  const wasUp = values.map((v) => v !== null)
  expect(averaged(values, wasUp, 2)).toEqual([4, 2, 1, null, null, 8, 7])
})

test('a second without a measurement of latency is no zero', () => {
  expect(averaged([3, null, null, 5, 1], up, 2)).toEqual([3, 3, null, 5, 3])
})

test('a burst soon after a start shows nothing before it', () => {
  const burst = seconds.map((s) => (s === 25 ? 100 : 0))
  expect(smoothed(burst, up, 1, 300).findIndex(Boolean)).toBe(25)
})

test('the first message after a start is no spike', () => {
  expect(Math.max(...smoothed(rateOf([10]), up, 1, 60).map(Number))).toBeLessThan(0.15)
})

test('the newest average is not said to cover the time before a start', () => {
  expect(newestWindow(up, 1, 300)).toBe(300)
  expect(newestWindow(up.with(-46, false), 1, 300)).toBe(45)
})
