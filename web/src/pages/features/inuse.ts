import { useQueries, useQueryClient } from '@tanstack/react-query'
import { useEffect } from 'react'
import { api, body, Problem, type Schemas } from '../../api/client'
import { isFor, pages, type PageInfo } from '../../app/pages'
import { useMe } from '../../app/session'

type List = () => Promise<{ items: readonly unknown[] }>

// anyHasItems reports whether one of some lists is not empty.
async function anyHasItems(lists: readonly List[]): Promise<boolean> {
  for (const list of lists) {
    const { items } = await list()
    if (items.length > 0) {
      return true
    }
  }
  return false
}

// flowLists returns those lists of the page Flows that an operator may read. The list of schemas is
// not among them, because it is never empty.
function flowLists(me: Schemas['Me']): List[] {
  const lists: List[] = [() => body(api.GET('/api/v1/flows'))]
  if (me.scopes.includes('config:read')) {
    lists.push(() => body(api.GET('/api/v1/connectors')))
  }
  if (me.scopes.includes('payloads:read') && !me.tenant) {
    lists.push(() => body(api.GET('/api/v1/validations')))
  }
  return lists
}

// checks has a function for each page that the menu leaves out while its feature is off.
const checks: Record<string, ((me: Schemas['Me']) => Promise<boolean>) | undefined> = {
  '/things': () =>
    api.GET('/api/v1/things').then(
      () => true,
      (e: unknown) => !Problem.is(e, 'things_off'),
    ),
  '/streams': () =>
    anyHasItems([
      () => body(api.GET('/api/v1/streams')),
      () => body(api.GET('/api/v1/queues')),
      () => body(api.GET('/api/v1/delayed')),
    ]),
  '/tenants': () => anyHasItems([() => body(api.GET('/api/v1/tenants'))]),
  '/bridges': () => anyHasItems([() => body(api.GET('/api/v1/bridges'))]),
  '/flows': (me) => anyHasItems(flowLists(me)),
  '/nodes': async () => {
    const { items } = await body(api.GET('/api/v1/nodes'))
    return items.some((node) => node.cluster)
  },
}

const interval = 30_000 // ms between two looks at a feature that is off

export type Unused = { pages: readonly PageInfo[]; loading: boolean }

// useUnused returns the pages of the features that are off. A feature that is in use is not asked
// about again, so only empty lists are polled. If a check fails, its page counts as in use.
export function useUnused(): Unused {
  const me = useMe()
  const client = useQueryClient()
  const optional = pages.filter((p) => checks[p.to] && isFor(me, p))
  const results = useQueries({
    queries: optional.map((p) => ({
      queryKey: ['in use', p.to],
      queryFn: async () => (await checks[p.to]?.(me)) ?? true,
      staleTime: Infinity,
      refetchInterval: (query: { state: { data?: boolean } }) => !query.state.data && interval,
    })),
  })
  useEffect(
    () =>
      // Any page may turn a feature on, as Topics does with "Keep history".
      client.getMutationCache().subscribe((event) => {
        if (event.type === 'updated' && event.action.type === 'success') {
          void client.invalidateQueries({ queryKey: ['in use'], predicate: (query) => query.state.data !== true })
        }
      }),
    [client],
  )
  return {
    pages: optional.filter((_, i) => !results[i]?.data && !results[i]?.isError),
    loading: results.some((result) => result.isPending),
  }
}
