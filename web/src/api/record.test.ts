import { expect, test } from 'vitest'
import { about } from './record'

test('a record is told in one line', () => {
  const publish = {
    n: 1,
    time: '',
    event: 'packet',
    topic: 'a/b',
    qos: 1,
    retain: true,
    packet_id: 7,
    payload: 'on\noff',
  }
  expect(about(publish)).toBe('a/b  QoS 1  retain  #7  on off')
  expect(about({ n: 2, time: '', event: 'packet', reasons: ['Granted QoS 1'] })).toBe('Granted QoS 1')
})
