import { useEffect, useRef, useState } from 'react'
import { useLive, type TappedMessage } from '../../api/live'
import { joinMessages } from '../streams/join'

// Came is a message on the page. Its key is its number if it came live, and else its place in a stream.
export type Came = TappedMessage & { key: number | string }

export type Flow = { all: readonly Came[]; count: number; lost: number }

export const kept = 1000
const pause = 300 // ms between two changes of the page, because nobody reads faster

// added puts new messages in front.
export function added(old: Flow, some: readonly TappedMessage[], lost: number): Flow {
  const fresh = some.map((m, i) => ({ ...m, key: old.count + i + 1 })).reverse()
  return {
    all: [...fresh, ...old.all].slice(0, kept),
    count: old.count + some.length,
    lost: old.lost + lost,
  }
}

// withPast returns the newest of the live and the stored messages.
export function withPast(live: readonly Came[], stored: readonly Came[]): readonly Came[] {
  return live.length === kept || stored.length === 0 ? live : joinMessages(live, stored).slice(0, kept)
}

// useMessages collects the messages to the topics that a filter matches, while the page is open.
export function useMessages(filter: string): Flow {
  const [flow, setFlow] = useState<Flow>({ all: [], count: 0, lost: 0 })
  const waiting = useRef({ messages: [] as TappedMessage[], lost: 0, timer: 0 })
  useLive(filter && `tap:${filter}`, 'tap', (e) => {
    const w = waiting.current
    if (e.filter !== filter) {
      return
    }
    w.messages.push(...(e.messages ?? []))
    w.lost += e.lost
    w.timer ||= window.setTimeout(() => {
      const { messages, lost } = w
      waiting.current = { messages: [], lost: 0, timer: 0 }
      setFlow((old) => added(old, messages, lost))
    }, pause)
  })
  useEffect(() => () => clearTimeout(waiting.current.timer), [])
  return flow
}

const quote = (text: string) => `"${text.replaceAll('"', '""')}"`

// A spreadsheet may skip white space, and may know the wide forms of the signs. A number is no formula.
const isFormula = (text: string) =>
  /^[\t\r\n]|^\s*[-=+@\uff0b\uff0d\uff1d\uff20]/.test(text) && !/^-(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i.test(text)

// csvOf returns a table for other programs. A text that a spreadsheet would take for a formula gets
// a quotation mark in front.
export function csvOf(all: readonly Came[], textOf: (m: Came) => string): string {
  const safe = (text: string) => quote(isFormula(text) ? `'${text}` : text)
  const rows = all
    .toReversed()
    .map((m) => [m.time, safe(m.topic), m.qos, m.retain ? 1 : 0, safe(m.client ?? ''), safe(textOf(m))].join())
  return ['time,topic,qos,retain,client,payload', ...rows].join('\r\n') + '\r\n'
}
