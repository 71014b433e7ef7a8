import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { plural } from '../../format/number'
import { Confirm } from '../../ui/confirm'
import { Loaded } from '../../ui/loaded'
import { say } from '../../ui/toast'

export type Selection = Omit<Schemas['ClientSelection'], 'action'> & { mount_point?: string }

// forget takes the clients of a selection off the list that have no session. It returns their number.
export async function forget(selection: Selection): Promise<number> {
  const result = await body(api.POST('/api/v1/clients/forget', { body: { ...selection, all: true } }))
  if (result.missing?.length) {
    throw new Error(`These nodes did not respond, and still list their clients: ${result.missing.join(', ')}`)
  }
  return result.forgotten
}

const mostIds = 200 // that one request for the list may name

// countGone returns how many clients of a selection have no session.
async function countGone({ ids, mount_point, ...filter }: Selection): Promise<number> {
  let count = 0
  for (let from = 0; from === 0 || from < (ids?.length ?? 0); from += mostIds) {
    const query = { ...filter, id: ids?.slice(from, from + mostIds), include: 'all' as const, limit: ids ? 500 : 1 }
    const { gone, items } = await body(api.GET('/api/v1/clients', { params: { query } }))
    // The list has an id with all its mount points, but only one of them is forgotten.
    count += ids ? items.filter((c) => c.gone && c.mount_point === mount_point).length : (gone ?? 0)
  }
  return count
}

export const useGoneCount = (selection: Selection) =>
  useQuery({
    queryKey: ['preview', 'gone', selection],
    queryFn: () => countGone(selection),
    gcTime: 0,
    staleTime: Infinity,
  })

// ForgetDialog asks before it forgets the clients of a selection that have no session.
export function ForgetDialog({ selection, close }: { selection: Selection; close: (done: boolean) => void }) {
  const count = useGoneCount(selection)
  const client = useQueryClient()
  const run = useMutation({
    mutationFn: () => forget(selection),
    onSuccess: (forgotten) => {
      say(`${plural(forgotten, 'client')} forgotten.`)
      void client.invalidateQueries({ queryKey: ['clients'] })
      close(true)
    },
  })
  return (
    <Confirm
      title="Forget clients without a session?"
      action={`Forget ${plural(count.data ?? 0, 'client')}`}
      busy={run.isPending}
      disabled={!count.data}
      error={run.error}
      onConfirm={() => run.mutate()}
      onClose={() => close(false)}
    >
      <Loaded of={count}>
        {() => (
          <p>
            They leave the list until they connect again. Clients that are connected or have a session stay, and so do
            all messages.
          </p>
        )}
      </Loaded>
    </Confirm>
  )
}
