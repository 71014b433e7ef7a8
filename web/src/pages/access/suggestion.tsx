import { keepPreviousData, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Check } from '../../ui/check'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { save } from '../../ui/save'
import { sayError } from '../../ui/toast'
import type { Learning } from './learning'
import { RulesText } from './rulestext'

// Suggestion shows the least rules that allow what was recorded.
export function Suggestion({ of: learning, edit }: { of: Learning; edit: (text: string) => void }) {
  const may = useMay('access:write')
  const client = useQueryClient()
  const [chosen, setChosen] = useState<boolean>()
  const allLogIn =
    learning.clients > 0 &&
    learning.without_login + learning.missed + learning.missing.length + learning.gaps.length === 0
  const refuse = chosen ?? allLogIn
  const found = useQuery({
    queryKey: [
      'learned',
      'suggestion',
      refuse,
      learning.requests,
      learning.clients,
      learning.without_login,
      learning.gaps,
    ],
    queryFn: () =>
      body(api.GET('/api/v1/rules/suggestion', { params: { query: { inherit: true, refuse_anonymous: refuse } } })),
    placeholderData: keepPreviousData,
  })
  const start = useMutation({
    mutationFn: (text: string) => api.POST('/api/v1/rules/trial', { body: { text, seconds: 86_400 } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['learned', 'trial'] }),
    onError: sayError,
  })
  const anonymous = learning.missing_logins.filter((m) => m.anonymous).length
  const stale = found.isPlaceholderData
  return (
    <Panel title="Suggested rules">
      <Loaded of={found}>
        {({ text }) => (
          <>
            <RulesText file="(suggestion)" text={text} wrap />
            <div className="panel-body learned">
              <Check label="Refuse anonymous clients" checked={refuse} onChange={setChosen} />
              {refuse && anonymous > 0 && (
                <p className="bad">That locks out {plural(anonymous, 'client')} without a login.</p>
              )}
              {!refuse && anonymous > 0 && (
                <p className="muted">
                  These rules know an anonymous device by its client id. If you give it a login later, apply a new
                  suggestion then.
                </p>
              )}
              <div className="tools">
                {may && (
                  <Button kind="main" disabled={stale || start.isPending} onClick={() => start.mutate(text)}>
                    Try for a day
                  </Button>
                )}
                {may && (
                  <Button disabled={stale} onClick={() => edit(text)}>
                    Edit and apply
                  </Button>
                )}
                <Button kind="quiet" onClick={() => save('rules', new Blob([text]))}>
                  Download
                </Button>
              </div>
            </div>
          </>
        )}
      </Loaded>
    </Panel>
  )
}
