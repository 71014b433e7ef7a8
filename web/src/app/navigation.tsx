import { useLocation } from '@tanstack/react-router'
import type { Now } from '../api/history'
import { useUnused } from '../pages/features/inuse'
import { useProblems } from '../pages/problems/query'
import { useNarrow } from '../ui/narrow'
import { groups, isFor, type PageGroup, type PageInfo } from './pages'
import { useMe } from './session'
import { useGone } from '../pages/clients/gone'
import { PageLink } from './pagelink'
import { More } from './more'

const slow = 30_000 // ms between two looks at the problems

// useCounts returns a function that tells the number beside the name of a page.
function useCounts(now: Now): (p: PageInfo) => number | undefined {
  const problems = useProblems(slow)
  const gone = useGone()?.offline ?? 0
  return (p) => {
    switch (p.to) {
      case '/clients':
        return now.connections === undefined ? undefined : now.connections + (now.offline_clients ?? 0) + gone
      case '/problems':
        return problems.data?.items.filter((found) => found.severity !== 'info').length
    }
    return p.count ? now[p.count] : undefined
  }
}

const without = (of: readonly PageGroup[], leave: (p: PageInfo) => boolean) =>
  of.map((g) => ({ ...g, pages: g.pages.filter((p) => !leave(p)) })).filter((g) => g.pages.length > 0)

// Navigation is a list at the side. On a phone it is a bar below, with the pages for a quick look.
export function Navigation({ now }: { now: Now }) {
  const me = useMe()
  const phone = useNarrow()
  const count = useCounts(now)
  const failing = useProblems(slow).data?.items[0]?.severity === 'error'
  const { pathname } = useLocation()
  const unused = useUnused().pages
  const isOff = (p: PageInfo) => (p.to === '/features' ? unused.length === 0 : unused.includes(p))
  const all = without(groups, (p) => !isFor(me, p) || (isOff(p) && !pathname.startsWith(p.to)))
  return (
    <nav className="side" aria-label="Pages">
      {(phone ? without(all, (p) => !p.quick) : all).map((g) => (
        <section key={g.name}>
          {g.name && <h2>{g.name}</h2>}
          {g.pages.map((p) => (
            <PageLink key={p.to} page={p} count={count(p)} failing={failing} />
          ))}
        </section>
      ))}
      {phone && <More of={without(all, (p) => p.quick === true)} />}
    </nav>
  )
}
