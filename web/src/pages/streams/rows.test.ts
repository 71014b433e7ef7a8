import { expect, test } from 'vitest'
import { resultsOf } from './entries'
import { tableOf, warningsOf } from './rows'

const table = (text: string) => tableOf(resultsOf(text).map((e) => e.result))

test('each result of a statement with aggregates is a column', () => {
  expect(table('{"result":{"topic":"a","avg":21.5}}\n{"result":{"topic":"b","avg":null}}\n')).toEqual({
    head: ['topic', 'avg'],
    rows: [
      ['a', '21.5'],
      ['b', 'null'],
    ],
  })
  expect(table('{"result":3}\n')).toEqual({ head: ['value'], rows: [['3']] })
})

test('what the aggregates lack is named', () => {
  expect(warningsOf({ missed: 0, skipped: 0, failed: 0, failure: '' })).toEqual([])
  expect(warningsOf({ missed: 1, skipped: 2, failed: 3, failure: 't: no JSON' }).join(' ')).toMatch(
    /1 message .* 2 values.* 3 messages .* t: no JSON/,
  )
})
