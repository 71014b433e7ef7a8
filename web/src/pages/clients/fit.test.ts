import { expect, test } from 'vitest'
import { clientColumns, filledBy, mainColumns, type Client } from './columns'
import { fitting } from './fit'

const all = clientColumns({ queueLimit: 0, inCluster: true, withTenants: true, values: new Map() })
const main = ['id', 'last_seen', 'cause', 'values']
const listAt1280 = 1032

const shown = (width: number, row: object, sort = 'id') => {
  const client = { id: 'door', queued: 0, traffic: {}, ...row } as Client
  return fitting(all, width, [...mainColumns, sort], filledBy([client])).map((c) => c.id)
}

test('a column without a value is shown only while the list is sorted by it', () => {
  expect(shown(3000, {})).toEqual(main)
  expect(shown(3000, {}, 'queued')).toEqual([...main, 'queued'])
})

test('the less important columns yield to the main ones', () => {
  const row = { node: 'a', user: 'ann', last_address: '192.0.2.7:5', traffic: { dropped: 1 } }
  expect(shown(3000, row)).toEqual([...main, 'node', 'user', 'address', 'dropped'])
  expect(shown(listAt1280, row)).toEqual([...main, 'node', 'user', 'dropped'])
  expect(shown(700, row)).toEqual(main)
})
