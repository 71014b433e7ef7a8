import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useAddress, type Search } from '../../app/where'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Explained } from './explained'

const actions = ['connect', 'publish', 'subscribe', 'receive'] as const

// Simulate asks the broker what a client may do, and which rule decides. Nothing happens. draft
// takes the place of the console's rules.
export function Simulate({ draft }: { draft?: string }) {
  const address = useAddress()
  const own = useState<Search>({})
  const [search, setSearch] = draft === undefined ? address : own
  const [form, setForm] = useState<Search>({ action: 'publish', ...search })
  const action = actions.find((a) => a === search.action)
  const listeners = useQuery({ queryKey: ['listeners'], queryFn: () => body(api.GET('/api/v1/listeners')) })
  const query = {
    action: action ?? 'publish',
    client: search.client,
    user: search.user,
    listener: search.listener,
    address: search.address,
    topic: action === 'connect' ? undefined : search.topic,
  }
  const answer = useQuery({
    queryKey: ['explain', query, draft],
    queryFn: () =>
      body(
        draft === undefined
          ? api.GET('/api/v1/explain', { params: { query } })
          : api.POST('/api/v1/rules/console/explain', { params: { query }, body: { text: draft } }),
      ),
    enabled: action !== undefined && (action === 'connect' || Boolean(search.topic)),
    staleTime: 0,
  })
  const text = (name: string, label: string, example: string) => (
    <Field label={label}>
      <input
        className="mono"
        value={form[name] ?? ''}
        placeholder={example}
        onChange={(e) => setForm({ ...form, [name]: e.target.value })}
      />
    </Field>
  )
  return (
    <div className="columns">
      <Panel title={draft === undefined ? 'Simulate a request' : 'Simulate with these rules'}>
        <form
          className="panel-body form"
          onSubmit={(e) => {
            e.preventDefault()
            setSearch(form)
            void answer.refetch()
          }}
        >
          <Field label="Action">
            <select value={form.action} onChange={(e) => setForm({ ...form, action: e.target.value })}>
              {actions.map((a) => (
                <option key={a}>{a}</option>
              ))}
            </select>
          </Field>
          {form.action !== 'connect' &&
            text('topic', form.action === 'subscribe' ? 'Topic filter' : 'Topic', 'home/door')}
          {text('user', 'User', 'anonymous')}
          {text('client', 'Client id', 'any')}
          {text('address', 'Address', 'any')}
          <Field label="Listener">
            <select value={form.listener ?? ''} onChange={(e) => setForm({ ...form, listener: e.target.value })}>
              <option value="">First listener</option>
              {listeners.data?.items.map((l) => (
                <option key={l.name}>{l.name}</option>
              ))}
            </select>
          </Field>
          <div className="wide">
            <Button kind="main" type="submit" busy={answer.isFetching}>
              Check
            </Button>
          </div>
        </form>
      </Panel>
      <Panel title="Result">
        {answer.data || answer.error ? (
          <Loaded of={answer}>{(a) => <Explained a={a} />}</Loaded>
        ) : (
          <p className="panel-body muted">
            Shows how the broker would decide a request, and by which rule. Clients are not affected.
          </p>
        )}
      </Panel>
    </div>
  )
}
