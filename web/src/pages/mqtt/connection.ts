import mqtt, { type MqttClient } from 'mqtt'
import { useCallback, useEffect, useRef, useState } from 'react'

export type Login = {
  listener: string // '': the first one
  clientId: string
  username: string
  password: string
  version: 4 | 5
  clean: boolean
}

export type Line = {
  number: number
  time: string
  topic: string
  qos: number
  retain?: boolean
  payload: Uint8Array
  note?: string // something that the broker has answered, instead of a payload
  bad?: boolean
}

type State = 'off' | 'connecting' | 'connected' | 'disconnected'

const kept = 500 // lines

const doorOf = (listener: string) => {
  const url = new URL('./api/v1/mqtt', document.baseURI)
  url.protocol = url.protocol === 'https:' ? 'wss:' : 'ws:'
  url.hash = ''
  url.search = listener ? '?listener=' + encodeURIComponent(listener) : ''
  return url.href
}

// useConnection is a connection by MQTT over WebSocket, through the console's own address.
export function useConnection() {
  const client = useRef<MqttClient>(undefined)
  const number = useRef(0)
  const [state, setState] = useState<State>('off')
  const [name, setName] = useState('')
  const [error, setError] = useState('')
  const [filters, setFilters] = useState<readonly string[]>([])
  const [lines, setLines] = useState<readonly Line[]>([])

  const add = useCallback((line: Omit<Line, 'number' | 'time'>) => {
    const whole = { ...line, number: ++number.current, time: new Date().toISOString() }
    setLines((old) => [whole, ...old].slice(0, kept))
  }, [])
  const note = useCallback(
    (topic: string, text: string, bad = false) => {
      add({ topic, qos: 0, payload: new Uint8Array(), note: text, bad })
    },
    [add],
  )
  const disconnect = useCallback(() => {
    client.current?.end(true)
    client.current = undefined
    setState('off')
    setFilters([])
  }, [])
  useEffect(() => disconnect, [disconnect])

  const connect = (l: Login) => {
    disconnect()
    setError('')
    setLines([])
    setState('connecting')
    const c = mqtt.connect(doorOf(l.listener), {
      clientId: l.clientId,
      username: l.username || undefined,
      password: l.password || undefined,
      protocolVersion: l.version,
      clean: l.clean || l.clientId === '',
      reconnectPeriod: 0,
      connectTimeout: 10_000,
      timerVariant: 'native', // the other one needs a script that the policy of the page forbids
    })
    client.current = c
    let accepted = false
    c.on('connect', (ack) => {
      accepted = true
      setState('connected')
      setName(ack.properties?.assignedClientIdentifier ?? l.clientId)
    })
    c.on('message', (topic, payload, p) => add({ topic, payload, qos: p.qos, retain: p.retain }))
    c.on('disconnect', (p) => setError(`The broker closed the connection with reason code ${p.reasonCode}.`))
    c.on('error', (e) => {
      setError(e.message)
      disconnect()
    })
    c.on('close', () => {
      if (client.current !== c) {
        return
      }
      if (accepted) {
        setState('disconnected')
      } else {
        setError('The connection closed before the broker accepted it. The events on the Problems page may show why.')
        disconnect()
      }
    })
  }
  const subscribe = (filter: string) => {
    client.current?.subscribe(filter, { qos: 2 }, (e, granted) => {
      if (e) {
        note(filter, `The subscription was rejected: ${e.message}`, true)
      } else {
        setFilters((old) => [...new Set([...old, ...(granted ?? []).map((g) => g.topic)])])
      }
    })
  }
  const unsubscribe = (filter: string) => {
    client.current?.unsubscribe(filter)
    setFilters((old) => old.filter((f) => f !== filter))
  }
  const publish = (topic: string, text: string, qos: 0 | 1 | 2, retain: boolean) => {
    client.current?.publish(topic, text, { qos, retain }, (e, p) => {
      const code = (p as { reasonCode?: number } | undefined)?.reasonCode ?? 0
      if (e || code >= 0x80) {
        note(topic, `The message was rejected: ${e?.message ?? `code ${code}`}`, true)
      }
    })
  }
  return {
    state,
    name,
    error,
    filters,
    lines,
    connect,
    disconnect,
    subscribe,
    unsubscribe,
    publish,
    clear: () => setLines([]),
  }
}
