import { Link } from '@tanstack/react-router'
import { mountOf } from '../tenants/mount'
import type { Source } from './queries'

// SourceLinks lead to the pages of some streams, with a search for a filter and perhaps a client.
export function SourceLinks({ of, filter, client }: { of: readonly Source[]; filter: string; client?: string }) {
  return of.map(({ name, tenant }) => (
    <span key={`${name} ${tenant ?? ''}`}>
      {' '}
      <Link to="/streams/stream" search={{ name, tenant, client, filter: filter.slice(mountOf(tenant)?.length) }}>
        {name}
      </Link>
    </span>
  ))
}
