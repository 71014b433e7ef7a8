import { expect, test } from 'vitest'
import type { Schemas } from '../api/client'
import { findTasks } from './tasks'

const admin: Schemas['Me'] = { name: 'ann', via: 'session', scopes: ['access:write', 'clients:read'] }
const found = (me: Schemas['Me'], text: string) => findTasks(me, text).map((task) => task.name)

test('a task is found by other words than its name', () => {
  expect(found(admin, 'How do I add a user')).toEqual(['Add a device'])
  expect(found(admin, 'tasm')).toEqual(['Add a device'])
})

test('an operator finds no task that is not allowed', () => {
  expect(found({ ...admin, scopes: ['clients:read'] }, 'add')).toEqual([])
  expect(found({ ...admin, tenant: 'acme' }, 'add')).toEqual([])
})
