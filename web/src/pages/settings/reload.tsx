import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { say } from '../../ui/toast'
import { Mistakes } from './mistakes'
import './settings.css'

// Reload shows what has changed in the file, and lets the broker use it.
export function Reload({ close }: { close: () => void }) {
  const client = useQueryClient()
  const diff = useQuery({
    queryKey: ['config', 'diff'], queryFn: () => body(api.GET('/api/v1/config/diff')), gcTime: 0, staleTime: 0,
  })
  const reload = useMutation({
    mutationFn: () => body(api.POST('/api/v1/config/reload')),
    onSuccess: (answer) => {
      if (answer.ok) {
        void client.invalidateQueries()
        say('The configuration was reloaded.')
        close()
      }
    },
  })
  return (
    <Confirm
      title="Reload the configuration?" action="Reload" busy={reload.isPending} error={reload.error} disabled={!diff.data}
      onConfirm={() => reload.mutate()} onClose={close}
    >
      <p>Password files, rules and certificates are also reloaded. Clients that are no longer authorized are disconnected.</p>
      <Loaded of={diff}>
        {(d) => d.added.length + d.removed.length === 0
          ? <p className="muted">No changes in unio.conf.</p>
          : (
              <pre className="changes mono" tabIndex={0}>
                {d.removed.map((line) => <del key={line}>{line}{'\n'}</del>)}
                {d.added.map((line) => <ins key={line}>{line}{'\n'}</ins>)}
              </pre>
            )}
      </Loaded>
      {reload.data && <Mistakes of={reload.data} />}
    </Confirm>
  )
}
