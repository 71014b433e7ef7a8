import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, told, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'

// Ask sends a message to this client alone, and shows its acknowledgement or its answer.
export function Ask({ of: c }: { of: Schemas['ClientDetail'] }) {
  const maySend = useMay('publish')
  const mayRead = useMay('payloads:read')
  const [topic, setTopic] = useState('')
  const [text, setText] = useState('')
  const [answerTopic, setAnswerTopic] = useState('')
  const send = useMutation({
    mutationFn: () =>
      body(
        api.POST('/api/v1/client/message', {
          params: { query: { id: c.id, mount_point: c.mount_point } },
          body: { topic, text, qos: 1, answer_topic: answerTopic || undefined },
        }),
      ),
  })
  // The result stays when the client leaves, which a command such as a restart may cause.
  if (!maySend || (c.state !== 'connected' && send.isIdle)) {
    return null
  }
  return (
    <Panel title="Send to this client">
      <form
        className="panel-body form"
        onSubmit={(e) => {
          e.preventDefault()
          send.mutate()
        }}
      >
        <Field label="Topic" error={send.error ? told(send.error) : undefined}>
          <input className="mono" required value={topic} onChange={(e) => setTopic(e.target.value)} />
        </Field>
        {mayRead && (
          <Field label="Answer topic" help="Optional. Waits for the client's next message to it.">
            <input className="mono" value={answerTopic} onChange={(e) => setAnswerTopic(e.target.value)} />
          </Field>
        )}
        <div className="wide">
          <Field label="Payload" help="No other client gets it. This one need not have subscribed.">
            <textarea rows={2} value={text} onChange={(e) => setText(e.target.value)} />
          </Field>
        </div>
        <Button type="submit" kind="main" busy={send.isPending}>
          Send
        </Button>
        <div className="wide" role="status">
          {send.data && <Result of={send.data} />}
        </div>
      </form>
    </Panel>
  )
}

function Result({ of: r }: { of: Schemas['DirectResult'] }) {
  return (
    <>
      <State kind={r.reason ? 'bad' : 'on'}>{r.result.replace('_', ' ')}</State> {r.reason}
      {r.answer && <pre className="mono break">{r.answer.text ?? r.answer.payload}</pre>}
    </>
  )
}
