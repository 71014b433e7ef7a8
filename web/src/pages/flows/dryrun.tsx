import { useMutation } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { isSparkplug, type Draft } from './draft'
import { Steps } from './steps'

type Props = {
  sql: string
  profile: 'emqx' | 'aws' | undefined
  draft: Draft
  summarize?: Pick<Schemas['FlowDefinition'], 'key' | 'window' | 'silence'>
}

// With summarize, the test of a sample also shows the results that a window or silence makes of it.
export function DryRun({ sql, profile, draft, summarize }: Props) {
  const [topic, setTopic] = useState(draft.topic)
  const [payload, setPayload] = useState(draft.payload)
  const sample = draft.binary ? { payload_base64: payload.trim() } : { payload }
  const run = useMutation({
    mutationFn: (live: number) =>
      body(
        api.POST('/api/v1/flow-sql/try', {
          body: { sql, profile, topic, ...sample, clientid: 'example', live, ...(live === 0 && summarize) },
        }),
      ),
  })
  const { mutate } = run
  useEffect(() => {
    if (isSparkplug(draft.topic)) {
      mutate(0) // so that the operator learns of a missing birth before saving
    }
  }, [draft, mutate])
  return (
    <Panel title="Dry run" aside={<span className="muted">nothing is sent</span>}>
      <div className="panel-body stack">
        <Field label="Sample topic">
          <input className="mono" value={topic} onChange={(e) => setTopic(e.target.value)} />
        </Field>
        <Field label={draft.binary ? 'Sample payload (Base64)' : 'Sample payload'}>
          <textarea value={payload} onChange={(e) => setPayload(e.target.value)} />
        </Field>
        <div className="tools">
          <Button busy={run.isPending} onClick={() => run.mutate(0)}>
            Test with sample
          </Button>
          <Button busy={run.isPending} onClick={() => run.mutate(10)}>
            Test with live messages
          </Button>
        </div>
      </div>
      <Steps label="Dry run results" all={run.data?.items} error={run.error} />
      {run.data?.results && (
        <div className="panel-body">
          {run.data.hint && <p className="warn">{run.data.hint}</p>}
          <p className="muted">The actions get:</p>
          {run.data.results.map((result, i) => (
            <p key={i} className="mono break">
              {result}
            </p>
          ))}
        </div>
      )}
    </Panel>
  )
}
