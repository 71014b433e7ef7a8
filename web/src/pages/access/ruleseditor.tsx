import { keepPreviousData, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { api, body } from '../../api/client'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { sayError } from '../../ui/toast'
import { Unsaved } from '../../ui/unsaved'
import { Impact } from './denials'
import { Simulate } from './simulate'

const example = `# The first rule that matches decides. %u is the user name, %c the client id.
# allow read,write  topic=devices/%u/#
# allow read        user=dashboard  topic=devices/#
# deny  read,write  topic=devices/#
# limit messages=100/s

# Without this line, all else is denied.
default allow
`

type Props = { saved: string; proposed?: string; close: () => void }

// RulesEditor changes the console's rules. They are checked and simulated before they are saved.
export function RulesEditor({ saved, proposed, close }: Props) {
  const client = useQueryClient()
  const [previous] = useState(saved)
  const [text, setText] = useState(proposed ?? (saved || example))
  const [draft, setDraft] = useState(text) // the text after a pause in typing
  const [asking, setAsking] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setDraft(text), 300)
    return () => clearTimeout(timer)
  }, [text])
  const check = useQuery({
    queryKey: ['draft', draft],
    placeholderData: keepPreviousData,
    retry: false,
    queryFn: () => body(api.POST('/api/v1/rules/console/check', { body: { text: draft } })),
  })
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/rules/console', { body: { text, previous } }),
    onSuccess: () =>
      Promise.all([['rules'], ['learned']].map((queryKey) => client.invalidateQueries({ queryKey }))).then(close),
  })
  const impact = useQuery({
    queryKey: ['impact', text],
    enabled: asking,
    gcTime: 0,
    staleTime: 0,
    retry: false,
    queryFn: () => body(api.POST('/api/v1/rules/impact', { body: { text } })),
  })
  const startTrial = useMutation({
    mutationFn: () => api.POST('/api/v1/rules/trial', { body: { text, seconds: 86_400 } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['learned', 'trial'] }).then(close),
    onError: sayError,
  })
  return (
    <>
      <Panel title="Console rules">
        <div className="panel-body payload">
          <Field
            label="Rules"
            error={check.error?.message}
            help="They apply to all listeners, and cannot allow what a file denies. An empty text removes them."
          >
            <textarea
              rows={10}
              autoFocus={proposed !== undefined}
              spellCheck={false}
              value={text}
              onChange={(e) => setText(e.target.value)}
            />
          </Field>
          {check.data?.warnings.map((w) => (
            <p key={w} className="warn">
              {w}
            </p>
          ))}
          {proposed !== undefined && previous.trim() && (
            <p className="warn">This text replaces the present console rules, also their limits and subscriptions.</p>
          )}
          <div className="tools">
            <Button kind="main" disabled={check.isError} onClick={() => setAsking(true)}>
              Save
            </Button>
            <Button disabled={check.isError || startTrial.isPending} onClick={() => startTrial.mutate()}>
              Try for a day
            </Button>
            <Button onClick={close}>Cancel</Button>
          </div>
        </div>
      </Panel>
      <Simulate draft={draft} />
      <Unsaved when={() => text !== (previous || example)} />
      {asking && (
        <Confirm
          title="Apply these rules?"
          action="Apply"
          busy={save.isPending}
          error={save.error}
          disabled={impact.isLoading || undefined}
          onConfirm={() => save.mutate()}
          onClose={() => setAsking(false)}
        >
          <p>Connections and subscriptions that they deny end at once. They also apply to flows from the console.</p>
          {impact.data && <Impact of={impact.data} />}
          {impact.error && <p className="warn">What they would deny is not known: {impact.error.message}</p>}
        </Confirm>
      )}
    </>
  )
}
