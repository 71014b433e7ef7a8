import { expect, test } from 'vitest'
import type { Schemas } from '../../api/client'
import { progressOf } from './progress'

const event = (fields: Partial<Schemas['TimelineEvent']>) => fields as Schemas['TimelineEvent']
const refused = event({ event: 'refused', user: 'lamp', reason: 'wrong password' })

test('the newest event of the device decides', () => {
  expect(progressOf('lamp', [refused]).detail).toContain('wrong password')
  expect(progressOf('lamp', [event({ event: 'connected', user: 'lamp' }), refused]).trouble).toBeUndefined()
})

test('the refusal of another client is shown, but not blamed on the device', () => {
  const progress = progressOf('lamp2', [refused])
  expect(progress.title).toBe('Waiting for lamp2 to connect')
  expect(progress.detail).toContain('with the username lamp was refused')
})

test("a tenant's user of the same name is not the device", () => {
  expect(progressOf('lamp', [event({ event: 'connected', user: 'lamp', tenant: 'acme' })]).title).toMatch(/^Waiting/)
})
