import { useEffect, useRef, useState } from 'react'
import { useLive, type TappedMessage } from '../../api/live'

export type Came = TappedMessage & { number: number }

export type Flow = { all: readonly Came[]; count: number; lost: number }

const kept = 300
const pause = 300 // ms between two changes of the page, because nobody reads faster

// added puts new messages in front.
export function added(old: Flow, some: readonly TappedMessage[], lost: number): Flow {
  const fresh = some.map((m, i) => ({ ...m, number: old.count + i + 1 })).reverse()
  return {
    all: [...fresh, ...old.all].slice(0, kept), count: old.count + some.length, lost: old.lost + lost,
  }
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
  const rows = all.toReversed().map((m) => [m.time, safe(m.topic), m.qos, m.retain ? 1 : 0, safe(m.client ?? ''), safe(textOf(m))].join())
  return ['time,topic,qos,retain,client,payload', ...rows].join('\r\n') + '\r\n'
}
