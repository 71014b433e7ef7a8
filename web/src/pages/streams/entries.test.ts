import { expect, test } from 'vitest'
import { fromBase64, textOf } from '../../format/payload'
import { lastOfEachTopic, messageOf, readPages, type Entry, type TextPage } from './entries'

const entry = (payload: string, topic = 'a', ms = 0): Entry => ({
  offset: payload,
  time: new Date(ms).toISOString(),
  topic,
  payload,
  encoding: 'text',
  qos: 0,
})

test('a stored payload has its size in bytes', () => {
  for (const [text, size] of [
    ['', 0],
    ['1', 1],
    ['12', 2],
    ['21.5 °C', 8],
  ] as const) {
    const m = messageOf('s', entry(text))
    expect([textOf(fromBase64(m.payload)), m.size]).toEqual([text, size])
  }
  expect(messageOf('s', { ...entry('AP8B/g=='), encoding: 'base64' })).toMatchObject({ payload: 'AP8B/g==', size: 4 })
})

const pages: TextPage[] = [
  { text: JSON.stringify(entry('1')) + '\n', cursor: '1' },
  { text: '', cursor: '2' },
  { text: JSON.stringify(entry('2')) + '\n' },
]
const fetchPage = (cursor = '0') => Promise.resolve(pages[Number(cursor)] ?? { text: 'no such page' })

test('an empty page is not the end', async () => {
  const read = await readPages(fetchPage, { pages: 9, characters: 1000 })
  expect([read.entries.map((e) => e.payload), read.incomplete]).toEqual([['1', '2'], false])
})

test.each([{ pages: 2 }, { characters: 10 }, { entries: 1 }])(
  'reading stops at the budget %o, and says so',
  async (budget) => {
    const read = await readPages(fetchPage, { pages: 9, characters: 1000, ...budget })
    expect([read.entries.length, read.incomplete]).toEqual([1, true])
  },
)

test('the state has the newest message of each topic, whichever stream it is from', () => {
  const messages = [entry('1', 'a', 5), entry('2', 'a', 5), entry('3', 'b', 1), entry('4', 'b', 2)].map((e) =>
    messageOf('s', e),
  )
  expect(lastOfEachTopic(messages).map((m) => m.key)).toEqual(['s 1', 's 4'])
})
