import { useMutation } from '@tanstack/react-query'
import { useRef, useState } from 'react'
import { api, body, told, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Check } from '../../ui/check'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { say } from '../../ui/toast'
import { Unsaved } from '../../ui/unsaved'
import { ActionFields } from './actionfields'
import { isSparkplug, type Draft } from './draft'
import { DryRun } from './dryrun'
import { modeOf } from './modes'
import { named, useFlows } from './queries'
import { RangeRun } from './rangerun'
import { requestRebirth } from './rebirth'
import { stageName } from './stage'
import { StateFields } from './statefields'
import { Statement } from './statement'
import { newAction, tableOf } from './targets'

type Props = { old: string; saved: Schemas['FlowDefinition']; fixed: boolean; draft: Draft }

// Editor changes a flow. The statement of a fixed one can be changed and tried, but not saved.
export function Editor({ old, saved, fixed, draft }: Props) {
  const [, go] = useAddress()
  const [name, setName] = useState(old)
  const [flow, setFlow] = useState(saved)
  const unsaved = useRef(false)
  const change = (to: Partial<typeof flow>) => {
    unsaved.current = !fixed
    setFlow({ ...flow, ...to })
  }
  const { actions, profile } = flow
  const flows = useFlows().data?.items
  const taken = flows?.some((f) => !old && f.name === name)
  const kept = actions.map((a) => [a.name, a.connector, 'publish'].find(Boolean))
  const lost =
    flows
      ?.find((f) => f.name === old)
      ?.actions.filter(
        (a) => (a.queue > 0 || a.state !== 'running') && !kept.includes(a.name) && a.name !== stageName,
      ) ?? []
  const [asking, setAsking] = useState(false)
  const passesResults = !['window', 'silence'].includes(modeOf(flow)) // The other modes make results of their own.
  const table = profile !== 'aws' && passesResults ? tableOf(flow.sql, draft) : undefined
  const offersRebirth = useMay('publish') && !old && isSparkplug(draft.topic)
  const [rebirth, setRebirth] = useState(true)
  const save = useMutation({
    mutationFn: () => api.PUT('/api/v1/flows/{id}', { ...named(name), body: flow }),
    onSuccess: () => {
      unsaved.current = false
      say(`${name} is saved`)
      if (offersRebirth && rebirth) {
        requestRebirth(draft.topic).catch((error: unknown) => say(`No rebirth was requested: ${told(error)}`))
      }
      go({ name })
    },
    onSettled: () => setAsking(false),
  })
  const preview = useMutation({
    mutationFn: () => body(api.POST('/api/v1/flows/{id}/preview', { ...named(name), body: flow })),
    // Saving reports the mistakes of a definition.
    onSettled: (found) => (lost.length > 0 || found?.unusable ? setAsking(true) : save.mutate()),
  })
  const unusable = preview.data?.unusable ?? 0
  return (
    <div className="columns">
      <Panel title="Definition">
        <form
          className="panel-body stack"
          onSubmit={(e) => {
            e.preventDefault()
            if (old) preview.mutate()
            else save.mutate()
          }}
        >
          <div className="form">
            {!old && (
              <Field label="Name" error={taken ? 'A flow with this name already exists.' : undefined}>
                <input required value={name} onChange={(e) => setName(e.target.value)} />
              </Field>
            )}
            <Field label="Profile">
              <select
                value={profile ?? ''}
                onChange={(e) => change({ profile: (e.target.value || undefined) as typeof profile })}
              >
                <option value="">Unio</option>
                <option value="emqx">EMQX</option>
                <option value="aws">AWS IoT</option>
              </select>
            </Field>
            {!fixed && (
              <Field label="Run as user">
                <input
                  value={flow.user ?? ''}
                  placeholder="anonymous"
                  onChange={(e) => change({ user: e.target.value })}
                />
              </Field>
            )}
          </div>
          <Statement text={flow.sql} profile={profile} onChange={(sql) => change({ sql })} />
          {!old && draft.omitted > 0 && (
            <p className="warn">The payload has {draft.omitted} more fields, which the statement leaves out.</p>
          )}
          {(!fixed || modeOf(flow) !== 'each') && <StateFields keys={flow} error={save.error} onChange={change} />}
          {!fixed && (
            <>
              {actions.map((keys, i) => (
                <ActionFields
                  key={`${i} of ${actions.length}`}
                  label={`Action ${i + 1}`}
                  keys={keys}
                  table={table}
                  onChange={(to) =>
                    change({ actions: actions.map((a, j) => (j === i ? to : a)).filter((a) => a !== undefined) })
                  }
                />
              ))}
              {flow.error_action && (
                <ActionFields
                  label="Error action"
                  keys={flow.error_action}
                  onChange={(to) => change({ error_action: to })}
                />
              )}
              {old && (
                <p className="faint">
                  An action's queue is tied to its name, or to its connector if it has no name. Changing that deletes
                  the queued messages.
                </p>
              )}
              {offersRebirth && (
                <Check
                  label="Request a rebirth from the edge node after saving"
                  checked={rebirth}
                  onChange={setRebirth}
                />
              )}
              {save.error && (
                <p className="bad" role="alert">
                  {told(save.error)}
                </p>
              )}
              <div className="tools">
                <Button onClick={() => change({ actions: [...actions, newAction] })}>Add an action</Button>
                {!flow.error_action && (
                  <Button onClick={() => change({ error_action: {} })}>Add an error action</Button>
                )}
                <Button
                  className="right"
                  kind="main"
                  type="submit"
                  disabled={taken === true || save.isPending || preview.isPending}
                >
                  Save
                </Button>
              </div>
            </>
          )}
        </form>
      </Panel>
      <div className="stack">
        <DryRun
          sql={flow.sql}
          profile={profile}
          draft={draft}
          summarize={passesResults ? undefined : { key: flow.key, window: flow.window, silence: flow.silence }}
        />
        <RangeRun sql={flow.sql} profile={profile} />
      </div>
      {asking && (
        <Confirm
          title={lost.length > 0 ? 'Delete queued messages?' : 'Give up queued messages?'}
          action={lost.length > 0 ? 'Save and delete' : 'Save anyway'}
          busy={save.isPending}
          onConfirm={() => save.mutate()}
          onClose={() => setAsking(false)}
        >
          {lost.map((a) => (
            <p key={a.name}>
              The action {a.name} is removed, along with its queue of {a.queue}.
            </p>
          ))}
          {lost.length > 0 && <p>To keep a queue, give the new action the old name, under Queue and ordering.</p>}
          {unusable > 0 && (
            <p>
              The changed flow cannot use about {plural(unusable, 'queued message')}. They will{' '}
              {flow.error_action ? 'go to the error action' : 'become dead letters'}, unless you wait until the queue is
              empty.
            </p>
          )}
        </Confirm>
      )}
      <Unsaved when={() => unsaved.current} />
    </div>
  )
}
