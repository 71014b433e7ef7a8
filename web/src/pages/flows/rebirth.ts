import { api } from '../../api/client'

// rebirthPayload is a payload of Sparkplug B whose one metric, Node Control/Rebirth, is true.
function rebirthPayload(): string {
  const time: number[] = []
  for (let rest = Date.now(); rest > 0; rest = Math.floor(rest / 128)) {
    time.push((rest % 128) + (rest >= 128 ? 128 : 0))
  }
  const name = new TextEncoder().encode('Node Control/Rebirth')
  const metric = [0x0a, name.length, ...name, 0x20, 11, 0x70, 1] // the name, the datatype Boolean, and the value
  return btoa(String.fromCharCode(0x08, ...time, 0x12, metric.length, ...metric)) // the timestamp, and the metric
}

// requestRebirth asks the edge node of a Sparkplug topic to publish its births again, and those of its devices.
export function requestRebirth(topic: string) {
  const command = topic.replace(/(spBv1\.0\/[^/]+)\/[A-Z]+\/([^/]+).*/s, '$1/NCMD/$2')
  return api.POST('/api/v1/publish', { body: { topic: command, payload: rebirthPayload(), qos: 0, retain: false } })
}
