import type { Schemas } from '../api/client'
import type { Scope } from './session'
import type { Search } from './where'

// A Task is something that people want to do, with the page where they do it.
export type Task = {
  name: string
  words: string // what people may type instead of the name
  to: string
  search?: Search
  needs: Scope
}

const tasks: readonly Task[] = [
  {
    name: 'Add a device',
    words: 'new create connect sensor user login arduino esp32 esphome tasmota python node-red',
    to: '/clients/add',
    needs: 'access:write',
  },
  { name: "Change a user's password", words: 'reset delete remove login', to: '/access', needs: 'access:write' },
  {
    name: 'Edit the access rules',
    words: 'acl change permissions rights topics',
    to: '/access',
    search: { part: 'rules' },
    needs: 'access:write',
  },
  { name: 'Ban a client', words: 'block address', to: '/access', search: { part: 'bans' }, needs: 'clients:act' },
  {
    name: 'Add an operator',
    words: 'new create admin account',
    to: '/access',
    search: { part: 'operators' },
    needs: 'accounts',
  },
  { name: 'Create an API key', words: 'add new token', to: '/access', search: { part: 'keys' }, needs: 'accounts' },
  { name: 'Find out why a client was refused', words: 'cannot connect', to: '/problems', needs: 'clients:read' },
  { name: 'Publish a message', words: 'send test subscribe', to: '/mqtt', needs: 'publish' },
  { name: 'Keep or change the history', words: 'store messages retention', to: '/streams', needs: 'flows:write' },
  { name: 'Delete retained messages', words: 'clear remove', to: '/retained', needs: 'retained:write' },
  { name: 'Create a flow', words: 'add new rule sql database webhook', to: '/flows/flow', needs: 'flows:write' },
  { name: 'Connect another broker', words: 'add new create bridge', to: '/bridges', needs: 'config:write' },
  { name: 'Add a listener', words: 'new open port tls websocket', to: '/listeners', needs: 'config:read' },
]

const fillers = ['a', 'an', 'the', 'my', 'to', 'how', 'do', 'i']

// findTasks returns the tasks of an operator that have a word for the beginning of each typed word.
export function findTasks(me: Schemas['Me'], text: string): Task[] {
  const typed = text
    .toLowerCase()
    .split(/\s+/)
    .filter((word) => word && !fillers.includes(word))
  if (me.tenant || typed.length === 0) {
    return []
  }
  return tasks.filter((task) => {
    const words = `${task.name} ${task.words}`.toLowerCase().split(' ')
    return me.scopes.includes(task.needs) && typed.every((start) => words.some((word) => word.startsWith(start)))
  })
}
