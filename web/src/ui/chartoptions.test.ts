import uPlot from 'uplot'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { linesOf, valueText } from '../charts/series'
import { dataOf, optionsOf, type Drawing, type Value } from './chartoptions'

// The test environment has no canvas. This one takes each call, and draws nothing.
function blank(): object {
  return new Proxy({}, { get: () => () => ({ width: 0 }), set: () => true })
}

beforeEach(() => {
  vi.stubGlobal('Path2D', function Path2D() {
    return blank()
  })
  vi.spyOn(HTMLCanvasElement.prototype, 'getContext').mockImplementation(() => blank() as never)
})

afterEach(() => {
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

// drawn runs the real uPlot, and returns its axis of values. A loop that adds ticks for ever would
// freeze the test, so a list that grows that long throws instead.
function drawn(drawing: Drawing) {
  let ticks: number[] = []
  const format = (n: number) => {
    ticks.push(n)
    return drawing.format(n)
  }
  const current = () => ({ ...drawing, format })
  const options = optionsOf(current, 600, () => undefined)
  const { push } = Array.prototype
  Array.prototype.push = function (this: unknown[], ...items: unknown[]) {
    if (this.length > 10_000) {
      this.length = 0
      throw new Error('an axis has endless ticks')
    }
    return push.apply(this, items)
  }
  try {
    const plot = new uPlot(options, dataOf(drawing), document.createElement('div'))
    plot.batch(() => undefined) // It draws now, and not in a microtask.
    const { min, max } = plot.scales.y ?? {}
    plot.destroy()
    ticks = [...new Set(ticks)]
    return { min: min ?? NaN, max: max ?? NaN, ticks }
  } finally {
    Array.prototype.push = push
  }
}

function drawingOf(values: Value[], free: boolean): Drawing {
  const times = values.map((_, i) => 1_800_000_000 + i)
  return { times, lines: [{ name: 'v', colour: 'accent', values }], format: valueText, free }
}

// seeded returns numbers from 0 up to 1, the same ones in each run.
function seeded(seed: number): () => number {
  let state = seed
  return () => {
    state = (state * 48_271) % 2_147_483_647
    return state / 2_147_483_647
  }
}

// valuesOf draws values of any size that are equal, differ in their last bits, or are far apart.
function valuesOf(random: () => number): Value[] {
  const pick = <T>(...all: T[]) => all[Math.floor(random() * all.length)] as T
  const exponent = Math.floor(pick(40, 40, 630) * (random() - 0.5))
  const base = pick(1, -1) * pick(1, 21, 1 + random(), 0) * 10 ** exponent
  const spread = pick(0, Number.EPSILON, 10 ** -Math.floor(17 * random()), 4)
  return Array.from({ length: pick(0, 1, 2, 5) }, () => {
    const value = base * (1 + spread * pick(0, 1, -1, random()))
    return Number.isFinite(value) ? pick<Value>(value, value, value, null, undefined) : null
  })
}

function expectAnAxis(values: Value[], free: boolean) {
  const about = `${values.map(String).join(', ')}${free ? '' : ' from zero'}`
  let axis
  try {
    axis = drawn(drawingOf(values, free))
  } catch (cause) {
    throw new Error(`${about}: ${String(cause)}`, { cause })
  }
  const { min, max, ticks } = axis
  expect(ticks.length, about).toBeLessThan(20)
  if (values.length === 0) {
    return
  }
  expect(max - min, about).toBeGreaterThan(0)
  expect(max - min, about).toBeLessThan(Infinity)
  for (const value of values.filter((v) => typeof v === 'number').filter((v) => Math.abs(v) < 1e300)) {
    expect(value, about).toBeLessThanOrEqual(max)
    expect(value, about).toBeGreaterThanOrEqual(free ? min : -Infinity)
  }
  // uPlot has no steps for a shorter or longer axis. It then draws the line without ticks.
  if (max - min > 1e-6 && max - min < 1e30) {
    expect(ticks.length, about).toBeGreaterThan(0)
  }
}

test.each([
  [[21, 21.000000000000004]],
  [[21, 21]],
  [[0.1 + 0.2, 0.3]],
  [[2 ** 53, 2 ** 53 + 2]],
  [[-Number.MAX_VALUE, Number.MAX_VALUE]],
  [[Number.MAX_VALUE]],
  [[1, Infinity]],
  [[0, Number.MIN_VALUE]],
  [[null, undefined]],
])('a chart of %j has an axis', (values) => {
  expectAnAxis(values, true)
  expectAnAxis(values, false)
})

test('a chart of any values has an axis', () => {
  const random = seeded(99)
  for (let i = 0; i < 600; i++) {
    expectAnAxis(valuesOf(random), random() < 0.8)
  }
}, 60_000)

test('a small but real change fills the chart', () => {
  const { min, max } = drawn(drawingOf([1_000_000, 1_000_000.01], true))
  expect(max - min).toBeLessThan(0.02)
})

test('a series may have more values than a call has arguments', () => {
  const times = Array.from({ length: 200_000 }, (_, i) => i)
  expect(linesOf([{ topic: 't', field: 'v', times, values: times }], ['v'], [], 0).lines).toHaveLength(1)
})
