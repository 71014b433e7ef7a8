import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { plural } from '../../format/number'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { Modal } from '../../ui/modal'
import { say } from '../../ui/toast'
import { Impact } from '../access/denials'
import { Mistakes } from './mistakes'
import './settings.css'

function Removal({ of: r }: { of: Schemas['Removal'] }) {
  return (
    <p className="warn break">
      {r.retired > 0 &&
        `No file defines ${r.kind} ${r.name} any more. Its ${plural(r.retired, 'message')} will be kept for a day. `}
      {r.deleted > 0 && `The ${r.kind} ${r.name} will lose about ${plural(r.deleted, 'message')}.`}
      {!!r.unusable &&
        `The changed ${r.kind} ${r.name} cannot use about ${plural(r.unusable, 'queued message')}, which will become dead letters.`}
    </p>
  )
}

// Reload shows what has changed in the file, and lets the broker use it.
export function Reload({ close }: { close: () => void }) {
  const client = useQueryClient()
  const diff = useQuery({
    queryKey: ['config', 'diff'],
    queryFn: () => body(api.GET('/api/v1/config/diff')),
    gcTime: 0,
    staleTime: 0,
  })
  const reload = useMutation({
    mutationFn: () => body(api.POST('/api/v1/config/reload')),
    onSuccess: (answer) => {
      if (answer.ok) {
        void client.invalidateQueries()
      }
      if (answer.ok && answer.warnings.length === 0) {
        say('The configuration was reloaded.')
        close()
      }
    },
  })
  if (reload.data?.ok && reload.data.warnings.length > 0) {
    return (
      <Modal title="Some changes are not in force yet" action="Close" closes onSubmit={close} onClose={close}>
        <p>The configuration was reloaded. Problems lists these changes until they are in force:</p>
        <ul>
          {reload.data.warnings.map((w) => (
            <li key={w} className="break">
              {w}
            </li>
          ))}
        </ul>
      </Modal>
    )
  }
  return (
    <Confirm
      title="Reload the configuration?"
      action="Reload"
      busy={reload.isPending}
      error={reload.error}
      disabled={!diff.data}
      onConfirm={() => reload.mutate()}
      onClose={close}
    >
      <p>
        Password files, rules and certificates are also reloaded. Clients that are no longer authorized are
        disconnected.
      </p>
      <Loaded of={diff}>
        {(d) =>
          d.added.length + d.removed.length === 0 ? (
            <p className="muted">No changes in unio.conf.</p>
          ) : (
            <pre className="changes mono" tabIndex={0}>
              {d.removed.map((line) => (
                <del key={line}>
                  {line}
                  {'\n'}
                </del>
              ))}
              {d.added.map((line) => (
                <ins key={line}>
                  {line}
                  {'\n'}
                </ins>
              ))}
            </pre>
          )
        }
      </Loaded>
      {diff.data?.removes?.map((r) => (
        <Removal key={`${r.kind} ${r.name}`} of={r} />
      ))}
      {diff.data?.impact && <Impact of={diff.data.impact} />}
      {reload.data && <Mistakes of={reload.data} />}
    </Confirm>
  )
}
