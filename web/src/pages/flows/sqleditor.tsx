import { Compartment } from '@codemirror/state'
import { EditorView } from '@codemirror/view'
import { useMutation, useQuery } from '@tanstack/react-query'
import { useEffect, useEffectEvent, useRef } from 'react'
import { flushSync } from 'react-dom'
import { api, body, told } from '../../api/client'
import { basics, completion, underline } from './extensions'
import { wordsOf } from './sql'
import type { DatabaseProps, Props } from './statement'

const words = new Compartment()
const mistakes = new Compartment()

// useMistake returns the broker's syntax error for a statement, or '', and a function that asks for
// it. A dry run goes to the audit log, so it is not made at each key.
function useMistake(sql: string, profile: Props['profile']) {
  const { mutate, variables, error } = useMutation({
    mutationFn: (of: { sql: string; profile: Props['profile'] }) =>
      api.POST('/api/v1/flow-sql/try', {
        body: { ...of, topic: 'example', payload: '', clientid: 'example', live: 0 },
      }),
  })
  const checked = variables?.sql === sql && variables.profile === profile
  return {
    mistake: checked ? (/line \d+, column .*/.exec(told(error))?.[0] ?? '') : '',
    check: () => checked || mutate({ sql, profile }),
  }
}

// useCodeMirror puts CodeMirror into a shadow root of host, where it needs no inline styles (ADR 100).
function useCodeMirror({ label, text, onChange }: DatabaseProps) {
  const host = useRef<HTMLDivElement>(null)
  const view = useRef<EditorView>(null)
  const current = useEffectEvent(() => text)
  const changed = useEffectEvent((to: string) => flushSync(() => onChange(to))) // so that text is never stale
  useEffect(() => {
    const root = host.current?.shadowRoot ?? host.current?.attachShadow({ mode: 'open' })
    const listener = EditorView.updateListener.of((u) => {
      if (u.transactions.some((t) => t.docChanged && !t.isUserEvent('props'))) {
        changed(u.state.doc.toString())
      }
    })
    const v = new EditorView({
      root,
      parent: root,
      doc: current(),
      extensions: [basics(label), words.of([]), mistakes.of([]), listener],
    })
    view.current = v
    return () => v.destroy()
  }, [label])
  useEffect(() => {
    const v = view.current
    if (v && v.state.doc.toString() !== text) {
      v.dispatch({ changes: { from: 0, to: v.state.doc.length, insert: text }, userEvent: 'props' })
    }
  }, [text])
  return { host, view }
}

// DatabaseEditor edits a statement that only the database can check.
export function DatabaseEditor(props: DatabaseProps) {
  const { host } = useCodeMirror(props)
  return <div ref={host} className="statement" />
}

// SqlEditor edits the statement of a flow, completes its names, and marks its mistakes.
export function SqlEditor({ text, profile, onChange }: Props) {
  const { host, view } = useCodeMirror({ label: 'Statement', text, onChange })
  const { mistake, check } = useMistake(text, profile)
  const functions = useQuery({
    queryKey: ['functions', profile],
    staleTime: Infinity,
    queryFn: () => body(api.GET('/api/v1/flow-sql/functions', { params: { query: { profile } } })),
  }).data?.items
  useEffect(() => {
    const calls = functions?.map((f) => ({ label: f.name + '(', detail: `${f.params}) ${f.doc}` })) ?? []
    view.current?.dispatch({ effects: words.reconfigure(completion([...wordsOf(profile), ...calls])) })
  }, [functions, profile, view])
  useEffect(() => view.current?.dispatch({ effects: mistakes.reconfigure(underline(mistake)) }), [mistake, view])
  return (
    <div>
      <div ref={host} className="statement" onBlur={check} />
      <p className="bad break" aria-live="polite">
        {mistake || '\u00a0'}
      </p>
    </div>
  )
}
