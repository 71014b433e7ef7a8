import { expect, test } from 'vitest'
import { parseFilter, selectsRefused } from './filter'

test('a filter is names with values, and words', () => {
  expect(parseFilter('plc state:offline queued:>100 since:<10m address:10.1.0.0/16')).toEqual({
    q: 'plc',
    state: 'offline',
    queued_gt: 100,
    since_lt: 600,
    address: '10.1.0.0/16',
  })
  expect(parseFilter('node:node3')).toEqual({ node: 'node3' })
  expect(parseFilter('machine:node3')).toEqual({ node: 'node3' })
  expect(parseFilter('since:>2h cause:keep_alive')).toEqual({ since_gt: 7200, cause: 'keep_alive' })
})

test('what is no filter is a part of the name', () => {
  expect(parseFilter('urn:dev:42 state:angry')).toEqual({ q: 'urn:dev:42 state:angry' })
  expect(parseFilter('  ')).toEqual({})
})

test('refusals are shown unless the filter asks for what only a session has', () => {
  const texts = ['', 'door', 'state:offline tenant:acme', 'state:connected', 'queued:>5']
  expect(texts.map((text) => selectsRefused(parseFilter(text)))).toEqual([true, true, true, false, false])
})
