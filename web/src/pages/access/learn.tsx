import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { sayError } from '../../ui/toast'
import { Gaps } from './denials'
import { useLearning, type Learning } from './learning'
import { MissingLogins } from './missinglogins'
import { Suggestion } from './suggestion'
import { RulesOnTrial } from './trial'

const lengths = [
  ['1 hour', 3600],
  ['1 day', 86_400],
  ['7 days', 604_800],
  ['30 days', 2_592_000],
] as const

// Learn leads from an open broker to logins and rules. edit opens the editor with a text: nothing is applied here.
export function Learn({ edit }: { edit: (text: string) => void }) {
  return (
    <Loaded of={useLearning()}>
      {(learning) => (
        <>
          <Recording of={learning} />
          {learning.state !== 'off' && <MissingLogins of={learning} />}
          {learning.state !== 'off' && <Suggestion of={learning} edit={edit} />}
          <RulesOnTrial edit={edit} />
        </>
      )}
    </Loaded>
  )
}

function Recording({ of: learning }: { of: Learning }) {
  const may = useMay('access:write')
  const client = useQueryClient()
  const [seconds, setSeconds] = useState(604_800)
  const [discarding, setDiscarding] = useState(false)
  const refresh = () => client.invalidateQueries({ queryKey: ['learned'] })
  const start = useMutation({
    mutationFn: () => api.POST('/api/v1/rules/learning', { body: { seconds } }),
    onSuccess: refresh,
    onError: sayError,
  })
  const stop = useMutation({
    mutationFn: (forget: boolean) => api.DELETE('/api/v1/rules/learning', { params: { query: { forget } } }),
    onSuccess: () => refresh().then(() => setDiscarding(false)),
    onError: sayError,
  })
  const running = learning.state === 'running'
  return (
    <Panel title="Learn from traffic" aside={<ManualLink page="guides/closing.md">Guide</ManualLink>}>
      <div className="panel-body learned">
        {learning.until ? (
          <p>
            {running ? 'Learning until' : 'Learning ended at'} {dateAndTime(learning.until)}. Recorded:{' '}
            {plural(learning.requests, 'request')} of {plural(learning.clients, 'client')}.
          </p>
        ) : (
          <p>
            The broker records what your devices do, shows which of them have no login, and suggests rules that allow
            just that. Nothing changes for the devices until you apply something.
          </p>
        )}
        {running && (
          <p className="muted">Use everything once, also what runs rarely. Rules will deny what was never recorded.</p>
        )}
        {running && !learning.persistent && (
          <p className="warn">
            A restart of the broker ends the learning and loses the record, because <code>persistence</code> is off.
          </p>
        )}
        <Gaps gaps={learning.gaps} missing={learning.missing} missed={learning.missed} />
        {may && (
          <div className="tools">
            {!running && (
              <select
                className="input"
                aria-label="How long to learn"
                value={seconds}
                onChange={(e) => setSeconds(Number(e.target.value))}
              >
                {lengths.map(([name, value]) => (
                  <option key={value} value={value}>
                    {name}
                  </option>
                ))}
              </select>
            )}
            {running ? (
              <Button busy={stop.isPending} onClick={() => stop.mutate(false)}>
                Stop learning
              </Button>
            ) : (
              <Button busy={start.isPending} onClick={() => start.mutate()}>
                {learning.state === 'off' ? 'Learn' : 'Learn more'}
              </Button>
            )}
            {learning.state !== 'off' && (
              <Button kind="quiet" onClick={() => setDiscarding(true)}>
                Discard the record
              </Button>
            )}
          </div>
        )}
      </div>
      {discarding && (
        <Confirm
          title="Discard the record?"
          action="Discard"
          busy={stop.isPending}
          onConfirm={() => stop.mutate(true)}
          onClose={() => setDiscarding(false)}
        >
          <p>Learning ends, and what was recorded is deleted. Users and rules stay as they are.</p>
        </Confirm>
      )}
    </Panel>
  )
}
