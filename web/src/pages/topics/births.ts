import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { fromBase64 } from '../../format/payload'
import { useMessages, type Came } from './messages'
import { birthTopic } from './sparkplug'

// useBirth returns the last Sparkplug birth before a message, from the page's stream or from
// sparkplug_aware. It is empty if none is known. A later birth may have other aliases.
export function useBirth(filter: string, seen: readonly Came[], topic: string, time = ''): Uint8Array {
  const name = birthTopic(topic)
  const tapped = useMessages(birthTopic(filter)).all
  const certificate = '$sparkplug/certificates/' + name
  const kept = useQuery({
    queryKey: ['retained', 'message', certificate],
    enabled: name !== '',
    gcTime: 0,
    refetchInterval: 5000,
    queryFn: () => body(api.GET('/api/v1/retained/message', { params: { query: { topic: certificate } } })),
  }).data
  const age = (at = '') => Date.parse(time) - Date.parse(at)
  const births = [{ topic: name, time: kept?.published, payload: kept?.payload }, ...tapped, ...seen]
    .filter((m) => m.topic === name && age(m.time) >= 0)
    .sort((a, b) => age(a.time) - age(b.time))
  const last = fromBase64(births[0]?.payload)
  const whole = fromBase64(kept?.payload) // the stream has only the start of a long payload
  return last.length > 0 && last.every((byte, i) => byte === whole[i]) ? whole : last
}
