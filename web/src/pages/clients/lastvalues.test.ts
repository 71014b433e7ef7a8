import { expect, test } from 'vitest'
import { byClient, inBrief, valuesAt } from './lastvalues'

const value = (client: string, topic: string, second: number, text: string) => ({
  client,
  topic,
  time: new Date(second * 1000).toISOString(),
  payload: btoa(text),
})

test('a client has the newest value of each of its own topics', () => {
  const all = byClient([
    value('door', 'door/state', 1, 'closed'),
    value('door', 'door/battery', 2, '80'),
    value('door', 'door/state', 3, 'open'),
    value('door', '$tenant/acme/door/state', 4, 'ajar'),
    value('lamp', 'lamp/state', 5, 'on'),
  ])
  expect(inBrief(valuesAt(all.get('door'), undefined))).toBe('state open · battery 80')
  expect(inBrief(valuesAt(all.get('door'), '$tenant/acme/'))).toBe('state ajar')
  expect(valuesAt(all.get('gate'), undefined)).toEqual([])
})

test('a client does not have the values of its twin below a mount point', () => {
  const all = [
    value('twin', 'tw/a', 1, '{"plain":1}'),
    value('twin', 'site2/tw/a', 2, '{"mounted":2}'),
    value('twin', 'site2/hall/tw/a', 3, '{"nested":3}'),
  ]
  const mounts = ['site2/', 'site2/hall/']
  expect(inBrief(valuesAt(all, undefined, mounts))).toBe('plain 1')
  expect(inBrief(valuesAt(all, 'site2/', mounts))).toBe('mounted 2')
  expect(inBrief(valuesAt(all, 'site2/hall/', mounts))).toBe('nested 3')
  expect(valuesAt(all, undefined, [])).toHaveLength(3)
})

test('a JSON object is shown by its fields', () => {
  expect(inBrief([value('a', 'a/state', 1, '{"temperature":20,"mode":"eco"}')])).toBe('temperature 20, mode eco')
})

test('measurements come first, and ids and times last', () => {
  const brief = (text: string) => inBrief([value('a', 'a/state', 1, text)])
  expect(brief('{"id":7,"ts":1798939376,"seq":4,"battery":100,"temp":19.7}')).toBe(
    'temp 19.7, battery 100, seq 4, id 7, ts 1798939376',
  )
  expect(brief('{ "Time": "12:00", "AM2301": { "Humidity": 40 } }')).toBe('AM2301.Humidity 40, Time 12:00')
  expect(brief('{"temp":')).toBe('state {"temp":')
})
