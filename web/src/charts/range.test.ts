import { expect, test } from 'vitest'
import { rangeIn, zoomedTo } from './range'

test('a zoom precedes the preset, and is not too short', () => {
  expect(rangeIn({})).toEqual({})
  expect(rangeIn({ range: '6h' })).toEqual({ range: { seconds: 21_600 } })
  expect(rangeIn({ range: '6h', ...zoomedTo(100.5, 159.5) })).toEqual({ range: { seconds: 60, end: 160 } })
  expect(rangeIn(zoomedTo(100.1, 100.2))).toEqual({ range: { seconds: 5, end: 101 } })
})

test('a wrong range is explained', () => {
  expect(rangeIn({ range: 'soon' }).mistake).toContain('15m, 1h')
  const { from, to } = zoomedTo(100, 200)
  for (const wrong of [{ from }, { to }, { from: to, to: from }, { from: 'noon', to }, { from, to: '2030-01-01' }]) {
    const { range, mistake } = rangeIn({ range: '1h', ...wrong })
    expect(range).toEqual({ seconds: 3600 })
    expect(mistake).toContain('before “To”')
  }
})
