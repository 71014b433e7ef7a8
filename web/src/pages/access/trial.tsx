import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { sayError } from '../../ui/toast'
import { Denials, Gaps, Withheld } from './denials'
import { useTrial } from './learning'
import { RulesText } from './rulestext'

// RulesOnTrial shows what the rules on trial would have denied.
export function RulesOnTrial({ edit }: { edit: (text: string) => void }) {
  const may = useMay('access:write')
  const client = useQueryClient()
  const stop = useMutation({
    mutationFn: (forget: boolean) => api.DELETE('/api/v1/rules/trial', { params: { query: { forget } } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['learned', 'trial'] }),
    onError: sayError,
  })
  return (
    <Loaded of={useTrial()}>
      {(trial) =>
        trial.until && (
          <Panel title="Rules on trial">
            <div className="panel-body learned">
              <p>
                {trial.state === 'running' ? 'The trial runs until' : 'The trial ended at'} {dateAndTime(trial.until)}.
                It enforces nothing.
              </p>
              {trial.requests === 0 ? (
                <p>These rules would have denied nothing.</p>
              ) : (
                <p className="bad">
                  These rules would have denied {plural(trial.requests, 'request')} of {plural(trial.clients, 'client')}
                  .
                </p>
              )}
              {trial.unlisted > 0 && (
                <p className="warn">{plural(trial.unlisted, 'further denial')} did not fit into the list.</p>
              )}
              <Gaps missing={trial.missing} gaps={trial.gaps} />
              {may && <WithheldBy text={trial.text} />}
              <details>
                <summary>The rules</summary>
                <RulesText file="(trial)" text={trial.text} wrap />
              </details>
              {may && (
                <div className="tools">
                  <Button onClick={() => edit(trial.text)}>Apply these rules</Button>
                  {trial.state === 'running' ? (
                    <Button kind="quiet" busy={stop.isPending} onClick={() => stop.mutate(false)}>
                      Stop the trial
                    </Button>
                  ) : (
                    <Button kind="quiet" busy={stop.isPending} onClick={() => stop.mutate(true)}>
                      Discard the result
                    </Button>
                  )}
                </div>
              )}
            </div>
            <Denials of={trial.denials} />
          </Panel>
        )
      }
    </Loaded>
  )
}

// WithheldBy shows the retained messages that rules would withhold. A trial sees only new requests, so it does not find them.
function WithheldBy({ text }: { text: string }) {
  const impact = useQuery({
    queryKey: ['learned', 'trial', 'impact', text],
    queryFn: () => body(api.POST('/api/v1/rules/impact', { body: { text } })),
  })
  if (impact.error) {
    return <p className="warn">Retained messages were not checked: {impact.error.message}</p>
  }
  return impact.data && <Withheld of={impact.data.retained} />
}
