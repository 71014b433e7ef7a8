import { useEffect, useRef, useSyncExternalStore } from 'react'
import type { Schemas } from './client'
import type { PacketRecord } from './record'

// Live data comes by one stream of server-sent events for the whole tab. The stream asks for the
// topics that the open page uses, and is closed while the tab is hidden or the viewer has paused.

export type LiveState = 'live' | 'connecting' | 'paused' | 'lost'

// TappedMessage is a message that somebody watches.
export type TappedMessage = {
  topic: string
  size: number
  payload?: string // Base64; the first 4096 bytes
  qos: number
  retain?: boolean
  client?: string
  time: string
  messages: number // how many it stands for, if too many came
}

// LiveData has the data of each event of a stream. A list without elements is null.
export type LiveData = {
  stats: Schemas['Chart']
  timeline: { events: Schemas['TimelineEvent'][] | null; lost: number }
  client: Schemas['Client']
  tree: { prefix: string; items: Schemas['Topic'][] }
  tap: { filter: string; messages: TappedMessage[] | null; lost: number }
  trace: { trace: number; records: PacketRecord[] | null; lost: number }
}

type LiveEvent = keyof LiveData

const events: readonly LiveEvent[] = ['stats', 'timeline', 'client', 'tree', 'tap', 'trace']

type Listener = { event: LiveEvent; hear: (data: unknown) => void }

const gather = 50 // ms; a page that opens asks for several topics one after the other
const retryFirst = 1000
const retryMost = 15_000

export class Live {
  state: LiveState = 'connecting'
  private topics = new Map<string, Set<Listener>>()
  private watchers = new Set<() => void>()
  private source: EventSource | undefined
  private asked = ''
  private timer: ReturnType<typeof setTimeout> | undefined
  private retry = retryFirst
  private paused = false

  constructor(private open: (url: string) => EventSource = (url) => new EventSource(url)) {
    document.addEventListener('visibilitychange', () => this.plan(0))
  }

  // listen calls hear for each event of a topic until the caller calls the result.
  listen<E extends LiveEvent>(topic: string, event: E, hear: (data: LiveData[E]) => void): () => void {
    const listener = { event, hear: hear as (data: unknown) => void }
    const all = this.topics.get(topic) ?? new Set()
    this.topics.set(topic, all.add(listener))
    this.plan(gather)
    return () => {
      all.delete(listener)
      if (all.size === 0) {
        this.topics.delete(topic)
      }
      this.plan(gather)
    }
  }

  pause(on: boolean) {
    this.paused = on
    this.plan(0)
  }

  // watch calls changed each time that the state changes.
  watch = (changed: () => void) => {
    this.watchers.add(changed)
    return () => this.watchers.delete(changed)
  }

  private set(state: LiveState) {
    if (state !== this.state) {
      this.state = state
      this.watchers.forEach((changed) => changed())
    }
  }

  private plan(after: number) {
    clearTimeout(this.timer)
    this.timer = setTimeout(() => this.connect(), after)
  }

  private close() {
    this.source?.close()
    this.source = undefined
    this.asked = ''
  }

  private connect() {
    if (this.paused || document.hidden || this.topics.size === 0) {
      this.close()
      this.set(this.paused ? 'paused' : 'connecting')
      return
    }
    const asked = [...this.topics.keys()].sort().map(encodeURIComponent).join('&topic=')
    if (asked === this.asked && this.source?.readyState !== EventSource.CLOSED) {
      return
    }
    this.close()
    this.asked = asked
    const source = (this.source = this.open('./api/v1/events?topic=' + asked))
    source.onopen = () => {
      this.retry = retryFirst
      this.set('live')
    }
    source.onerror = () => {
      this.set('lost')
      this.close()
      this.plan(this.retry)
      this.retry = Math.min(2 * this.retry, retryMost)
    }
    for (const event of events) {
      source.addEventListener(event, (e: Event) => {
        if (e instanceof MessageEvent) {
          // an error of the connection is none
          this.tell(event, JSON.parse(String(e.data)))
        }
      })
    }
  }

  private tell(event: LiveEvent, data: unknown) {
    for (const all of this.topics.values()) {
      for (const l of all) {
        if (l.event === event) {
          l.hear(data)
        }
      }
    }
  }
}

export const live = new Live()

// useLive calls hear for each event of a topic while the component is there. An empty topic is for
// nothing. All listeners of an event hear it, whatever their topics are: they look at the data.
export function useLive<E extends LiveEvent>(topic: string, event: E, hear: (data: LiveData[E]) => void) {
  const last = useRef(hear)
  useEffect(() => {
    last.current = hear
  })
  useEffect(() => (topic ? live.listen(topic, event, (data) => last.current(data)) : undefined), [topic, event])
}

export function useLiveState(): LiveState {
  return useSyncExternalStore(live.watch, () => live.state)
}
