import { keepPreviousData, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { api, body } from '../../api/client'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { Unsaved } from '../../ui/unsaved'
import { Simulate } from './simulate'

const example = `# The first rule that matches decides. %u is the user name, %c the client id.
# allow read,write  topic=devices/%u/#
# allow read        user=dashboard  topic=devices/#
# deny  read,write  topic=devices/#
# limit messages=100/s

# Without this line, all else is denied.
default allow
`

// RulesEditor changes the console's rules. They are checked and simulated before they are saved.
export function RulesEditor({ saved, close }: { saved: string; close: () => void }) {
  const client = useQueryClient()
  const [previous] = useState(saved)
  const [text, setText] = useState(saved || example)
  const [draft, setDraft] = useState(text) // the text after a pause in typing
  const [asking, setAsking] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setDraft(text), 300)
    return () => clearTimeout(timer)
  }, [text])
  const check = useQuery({
    queryKey: ['draft', draft], placeholderData: keepPreviousData, retry: false,
    queryFn: () => body(api.POST('/api/v1/rules/console/check', { body: { text: draft } })),
  })
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/rules/console', { body: { text, previous } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['rules'] }).then(close),
  })
  return (
    <>
      <Panel title="Console rules">
        <div className="panel-body payload">
          <Field
            label="Rules" error={check.error?.message}
            help="They apply to all listeners, and cannot allow what a file denies. An empty text removes them."
          >
            <textarea rows={10} spellCheck={false} value={text} onChange={(e) => setText(e.target.value)} />
          </Field>
          {check.data?.warnings.map((w) => <p key={w} className="warn">{w}</p>)}
          <div className="tools">
            <Button kind="main" disabled={check.isError} onClick={() => setAsking(true)}>Save</Button>
            <Button onClick={close}>Cancel</Button>
          </div>
        </div>
      </Panel>
      <Simulate draft={draft} />
      <Unsaved when={() => text !== (previous || example)} />
      {asking && (
        <Confirm
          title="Apply these rules?" action="Apply" busy={save.isPending} error={save.error}
          onConfirm={() => save.mutate()} onClose={() => setAsking(false)}
        >
          <p>Connections and subscriptions that they deny end at once. They also apply to flows from the console.</p>
        </Confirm>
      )}
    </>
  )
}
