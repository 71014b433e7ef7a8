import { expect, test } from 'vitest'
import { countOf, followPages, isUnfinished, streamOf, type Erasure } from './erasure'

const pages: Record<string, Erasure> = {
  first: { holders: [{ kind: 'undo', name: 'h', messages: 1 }], topics: ['a'], cursor: 'second' },
  second: { holders: [{ kind: 'stream', name: 'h', messages: 2, error: 'closed' }], topics: ['a'], cursor: 'third' },
  third: { holders: [{ kind: 'stream', name: 'h', messages: 4 }], topics: ['b'], retained: true },
}

const send = (cursor = 'first') => Promise.resolve(pages[cursor] ?? { holders: [], topics: [] })

test('the pages of an erasure are added up, and keep an error', async () => {
  const sum = await followPages(send)
  expect(sum).toEqual({
    holders: [
      { kind: 'undo', name: 'h', messages: 1 },
      { kind: 'stream', name: 'h', messages: 6, error: 'closed' },
    ],
    topics: ['a', 'b'],
    retained: true,
  })
  expect([countOf(sum), isUnfinished(sum), streamOf(sum)]).toEqual([7, true, 'h'])
})

test('a search that ends early is unfinished, and an undo is no stream', async () => {
  const sum = await followPages(send, () => false)
  expect([countOf(sum), isUnfinished(sum), streamOf(sum)]).toEqual([1, true, undefined])
})
