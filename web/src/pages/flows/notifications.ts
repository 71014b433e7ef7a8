import type { Schemas } from '../../api/client'
import { quoted } from './draft'
import { newAction } from './targets'

type Definition = Schemas['FlowDefinition']

// These products reach people, and take a test message.
export const notifiers = ['ntfy', 'Slack', 'Telegram', 'Webhook']

// reachesPeople goes by the type if the broker knows no more, as for a connector of flow_file.
export const reachesPeople = (c: Schemas['FlowConnector']): boolean =>
  c.product ? notifiers.includes(c.product) : c.type === 'http'

export const selectsProblems = (flow: Schemas['FlowStatus']): boolean =>
  flow.topics.some((t) => t.startsWith('$events/problem/'))

export function problemFlow(connector: string, withWarnings: boolean): Definition {
  const where = withWarnings ? '' : "\nWHERE severity = 'error' OR important = true"
  return { sql: `SELECT *\nFROM '$events/problem/+'${where}`, actions: [{ ...newAction, connector }] }
}

export const silenceFlow = (connector: string, filter: string, silence: string): Definition => ({
  sql: `SELECT topic\nFROM ${quoted(filter, "'")}`,
  silence,
  actions: [{ ...newAction, connector }],
})

// freeName returns a name for a flow or a connector that the API accepts, and that replaces nothing.
export function freeName(wanted: string, taken: readonly { name: string }[]): string {
  const base = wanted
    .replace(/[^\w-]+/g, '-')
    .slice(0, 56)
    .replace(/-+$/, '')
  for (let n = 1; ; n++) {
    const name = n === 1 ? base : `${base}-${n}`
    if (!taken.some((t) => t.name === name)) return name
  }
}

// silenceAfter returns the minutes after which a topic with messages at these times counts as silent: three times its
// longest pause, and at least 15.
export function silenceAfter(messages: readonly { topic: string; time: string }[]): number {
  const previous = new Map<string, number>()
  let longest = 0
  for (const m of messages) {
    const time = Date.parse(m.time)
    longest = Math.max(longest, Math.abs(time - (previous.get(m.topic) ?? time)))
    previous.set(m.topic, time)
  }
  return Math.min(Math.max(Math.ceil((3 * longest) / 60_000), 15), 31 * 24 * 60)
}
