import { expect, test } from 'vitest'
import { joinMessages } from './join'

const message = (text: string, ms: number, topic = 'a') => ({
  topic,
  payload: btoa(text),
  size: text.length,
  qos: 0,
  messages: 1,
  time: new Date(ms).toISOString(),
})
const texts = (all: { payload: string }[]) => all.map((m) => atob(m.payload))

test('a message that is live and stored is listed once, and a gap is filled', () => {
  const live = [message('5', 500), message('3', 301)]
  const stored = [message('4', 400), message('3', 300), message('2', 200)]
  expect(texts(joinMessages(live, stored))).toEqual(['5', '4', '3', '2'])
})

test('equal messages stay apart', () => {
  expect(joinMessages([message('on', 200)], [message('on', 100)])).toHaveLength(2)
  expect(joinMessages([message('on', 100)], [message('on', 100, 'b')])).toHaveLength(2)
  expect(joinMessages([message('on', 100)], [message('on', 100), message('on', 100)])).toHaveLength(2)
})

test('the messages of one millisecond keep their order', () => {
  const live = [message('3', 100), message('2', 100)]
  expect(texts(joinMessages(live, [message('2', 100), message('1', 100)]))).toEqual(['3', '2', '1'])
})

test('a long payload is recognized by its beginning', () => {
  const stored = message('x'.repeat(5000), 100)
  expect(joinMessages([{ ...stored, payload: btoa('x'.repeat(4096)) }], [stored])).toHaveLength(1)
})
