import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, told } from '../../api/client'
import { toBase64 } from '../../format/payload'
import { Field } from '../../ui/field'
import { resolve } from './sparkplug'

type Props = { topic: string; birth: Uint8Array; data: Uint8Array; size: number }

// Decoded shows a payload as a schema reads it. Sparkplug is known by its topic.
export function Decoded({ topic, birth, data, size }: Props) {
  const [chosen, setChosen] = useState<string>()
  const isSparkplug = /(^|\/)spBv1\.0\/[^/]+\/[ND][A-Z]+\//.test(topic)
  const schema = chosen ?? (isSparkplug ? 'Sparkplug B' : '')
  const names = useQuery({ queryKey: ['schemas'], queryFn: () => body(api.GET('/api/v1/schemas')) }).data?.items ?? []
  const named = schema === 'Sparkplug B' ? resolve(data, birth) : { data, unknown: 0 }
  const payload = schema && toBase64(named.data)
  const whole = data.length === size
  const decoded = useQuery({
    queryKey: ['decoded', schema, payload],
    enabled: schema !== '' && whole,
    placeholderData: keepPreviousData,
    gcTime: 0,
    queryFn: () => body(api.POST('/api/v1/schemas/decode', { body: { schema, payload } })),
  })
  if (!isSparkplug && names.length < 2) {
    return null
  }
  const error = whole ? decoded.error && told(decoded.error) : 'The console has only a part of this payload.'
  return (
    <div className="payload">
      <Field label="Decode with" error={schema && error ? error : undefined}>
        <select value={schema} onChange={(e) => setChosen(e.target.value)}>
          <option value="">No schema</option>
          {names.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </Field>
      {named.unknown > 0 && (
        <p className="warn">
          No birth is known for some aliases. Their names appear after the next birth. The plugin
          mosquitto_sparkplug_aware keeps births.
        </p>
      )}
      {schema && !error && <pre tabIndex={0}>{decoded.data?.json}</pre>}
    </div>
  )
}
