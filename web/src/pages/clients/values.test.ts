import { expect, test, vi } from 'vitest'
import { readValues } from './values'

vi.mock('../../app/session', () => ({}))
vi.mock('../streams/queries', () => ({}))
vi.mock('../../api/client', () => ({
  told: (error: Error) => error.message,
  body: (answer: unknown) => answer,
  api: {
    GET: (path: string, { params }: { params: { path?: { name: string } } }) => {
      if (!params.path) {
        return Promise.resolve({ items: Array.from({ length: 500 }, (_, i) => ({ topic: `t/${i}` })) })
      }
      if (params.path.name === 'broken') {
        return Promise.reject(new Error('The disk failed.'))
      }
      if (params.path.name === 'shared') {
        const lines = ['a', 'b'].map((client) => JSON.stringify({ topic: 'lamp/state', client, payload: 'on' }))
        const data = lines.slice(path.endsWith('/state') ? -1 : 0).join('\n')
        return Promise.resolve({ data, response: { headers: new Headers() } })
      }
      const headers = new Headers(params.path.name === 'large' ? { 'Unio-Cursor': 'more' } : {})
      return Promise.resolve({ data: '{"topic":"door","payload":"open"}', response: { headers } })
    },
  },
}))

test('a source that fails says so, as do retained messages that are cut, and the others keep their values', async () => {
  const readings = await readValues(['#'], ['broken', 'large', 'small'], new AbortController().signal)
  expect(readings.map((r) => [r.values.length, r.gap])).toEqual([
    [500, 'Only the first 500 retained messages were read.'],
    [0, 'The history broken could not be read: The disk failed.'],
    [1, undefined],
    [1, undefined],
  ])
})

test('clients that share a topic each have a value', async () => {
  const [reading] = await readValues([], ['shared'], new AbortController().signal)
  expect(reading?.values.map((v) => v.client)).toEqual(['a', 'b'])
})
