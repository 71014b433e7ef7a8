import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, told } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Check } from '../../ui/check'
import { Panel } from '../../ui/panel'
import { say } from '../../ui/toast'

// Publish sends a message from the broker itself. No access rules apply to it.
export function Publish({ topic }: { topic: string }) {
  const client = useQueryClient()
  const [to, setTo] = useState<string>()
  const [text, setText] = useState('')
  const [qos, setQoS] = useState(0)
  const [retain, setRetain] = useState(false)
  const target = to ?? topic
  const publish = useMutation({
    mutationFn: () => api.POST('/api/v1/publish', { body: { topic: target, text, qos, retain } }),
    onSuccess: () => {
      say(`Published to ${target}.`)
      void client.invalidateQueries({ queryKey: ['retained'] })
    },
  })
  return (
    <Panel title="Publish">
      <form
        className="panel-body form"
        onSubmit={(e) => {
          e.preventDefault()
          publish.mutate()
        }}
      >
        <Field label="Topic" error={publish.error ? told(publish.error) : undefined}>
          <input className="mono" required value={target} onChange={(e) => setTo(e.target.value)} />
        </Field>
        <Field label="QoS">
          <select value={qos} onChange={(e) => setQoS(Number(e.target.value))}>
            {[0, 1, 2].map((q) => (
              <option key={q}>{q}</option>
            ))}
          </select>
        </Field>
        <div className="wide">
          <Field
            label="Payload"
            help={retain && text === '' ? 'An empty payload removes the retained message.' : undefined}
          >
            <textarea rows={3} value={text} onChange={(e) => setText(e.target.value)} />
          </Field>
        </div>
        <Check label="Retain" checked={retain} onChange={setRetain} />
        <Button type="submit" kind="main" busy={publish.isPending}>
          Publish
        </Button>
      </form>
    </Panel>
  )
}
