// PacketRecord is a record of a trace, as the broker sends it: a packet, or something else that has
// happened to the client.
export type PacketRecord = {
  n: number
  time: string
  event: string
  client?: string
  direction?: 'in' | 'out' // as the broker sees it
  packet?: string
  size?: number
  packet_id?: number
  topic?: string
  qos?: number
  retain?: boolean
  dup?: boolean
  payload?: string // Base64; the first 4096 bytes
  payload_size?: number
  reason?: string
  reasons?: string[]
  username?: string
  version?: string
  keep_alive?: number
  session_present?: boolean
  subscriptions?: { filter: string; qos: number }[]
  filters?: string[]
  action?: string
}

const clock = new Intl.DateTimeFormat('en-GB', {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  fractionalSecondDigits: 3,
})

export const clockOf = (time: string) => clock.format(new Date(time))

// about returns what is in a record, in one line.
export function about(r: PacketRecord): string {
  return [
    r.topic,
    r.qos !== undefined && `QoS ${r.qos}`,
    r.retain && 'retain',
    r.dup && 'again',
    r.subscriptions?.map((s) => `${s.filter} QoS ${s.qos}`).join(', '),
    r.filters?.join(', '),
    r.version && `MQTT ${r.version}`,
    r.username && `user ${r.username}`,
    r.keep_alive !== undefined && `keep alive ${r.keep_alive} s`,
    r.session_present && 'session present',
    r.action,
    r.packet_id !== undefined && r.packet_id > 0 && `#${r.packet_id}`,
    r.reasons?.join(', ') ?? r.reason,
    r.payload && r.payload.replace(/\s+/g, ' ').slice(0, 200),
  ]
    .filter(Boolean)
    .join('  ')
}
