import { expect, test } from 'vitest'
import { tailOf } from './id'

test('the part of an id that tells it from others stands out', () => {
  const shown = (id: string) => id.slice(tailOf(id))
  expect(['ann-plc-06182', 'bath-plug-2', 'worker-1', 'curious', 'a-b', ''].map(shown)).toEqual([
    '06182',
    'plug-2',
    'worker-1',
    'curious',
    'a-b',
    '',
  ])
})
