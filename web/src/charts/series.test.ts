import { expect, test } from 'vitest'
import { lonePoints } from '../ui/chartoptions'
import { gapsOf, labelsOf, linesOf, seriesOf, valueText } from './series'

const reading = (topic: string, time: number, numbers: Record<string, number>) => ({
  topic,
  time,
  numbers: new Map(Object.entries(numbers)),
})

test('the topics of a filter are lines that do not interrupt each other', () => {
  const readings = [reading('h/b/t', 1, { t: 5 }), reading('h/a/t', 2, { t: 6 }), reading('h/b/t', 3, { t: 7 })]
  const { times, lines } = linesOf(seriesOf(readings, ['t']), ['t'], [], 0)
  expect(times).toEqual([1, 2, 3])
  expect(lines.map((l) => [l.name, l.values])).toEqual([
    ['a', [undefined, 6, undefined]],
    ['b', [5, undefined, 7]],
  ])
  expect(lines.map((l) => lonePoints(l.values))).toEqual([[1], []])
  expect(labelsOf(['h', 'h/a'])).toEqual(['h', 'a'])
})

test('a field of another size gets the right axis', () => {
  const readings = [0, 1].map((i) => reading('a', i, { inside: 20 + i, outside: 19 + i, pressure: 1013 + i }))
  const fields = ['inside', 'outside', 'pressure']
  expect(linesOf(seriesOf(readings, fields), fields, [], 0).lines.map((l) => l.right)).toEqual([false, false, true])
})

test('a line bridges neither a long silence nor the time before a start', () => {
  const times = [0, 60, 120, 180, 240, 300, 360, 1360, 1420]
  const silence = { from: 360, to: 1360 }
  expect(gapsOf(times, [], 0)).toEqual([silence])
  expect(gapsOf(times, [100], 0)).toEqual([{ from: 60, to: 120 }, silence])
  expect(gapsOf(times, [100], 60)).toEqual([silence])
  expect(gapsOf(times, [], 0, [{ from: 130, to: 170 }])).toEqual([{ from: 120, to: 180 }, silence])
})

test('the points of other topics do not shorten a gap', () => {
  const readings = [reading('a', 0, { t: 1 }), reading('b', 10, { t: 2 }), reading('a', 100, { t: 3 })]
  expect(linesOf(seriesOf(readings, ['t']), ['t'], [60], 0).lines[0]?.values).toEqual([1, null, null, 3])
})

test('fields share an axis with those of their size, in any order', () => {
  const readings = [0, 1].map((i) => reading('a', i, { temp: 20 + i, hum: 52 + i, pressure: 101_300 + 60 * i }))
  const onRight = (...fields: string[]) =>
    linesOf(seriesOf(readings, fields), fields, [], 0)
      .lines.filter((l) => l.right)
      .map((l) => l.name)
  expect(onRight('temp', 'hum', 'pressure')).toEqual(['pressure'])
  expect(onRight('pressure', 'temp', 'hum')).toEqual(['temp', 'hum'])
  expect(onRight('temp', 'hum')).toEqual(['hum'])
  expect(onRight('temp')).toEqual([])
})

test('a very large number has an exponent', () => {
  const texts = [21.456, 101_300.126, -1.23456e20, 1e308].map(valueText)
  expect(texts).toEqual(['21.46', '101300.13', '-1.235e+20', '1e+308'])
})
