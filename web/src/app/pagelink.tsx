import { exact, short } from '../format/number'
import { Go } from '../ui/go'
import type { PageInfo } from './pages'

export function PageLink({ page, count, failing }: { page: PageInfo; count?: number; failing?: boolean }) {
  return (
    <Go to={page.to} exact={page.to === '/'}>
      {page.name}
      {count ? (
        <span className={page.to === '/problems' ? `mono ${failing ? 'bad' : 'warn'}` : 'mono'}>
          {count < 100000 ? exact(count) : short(count)}
        </span>
      ) : null}
    </Go>
  )
}
