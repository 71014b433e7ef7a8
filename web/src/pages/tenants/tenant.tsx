import { useQuery } from '@tanstack/react-query'
import { Link, Navigate } from '@tanstack/react-router'
import { api, body } from '../../api/client'
import { useMay, useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { Keys } from '../access/keys'
import { Operators } from '../access/operators'
import { Logins } from './logins'
import { TenantText } from './text'
import { Usage } from './usage'
import { TenantUsers } from './users'

const titles = {
  users: 'Users',
  rules: 'Rules',
  limits: 'Limits',
  usage: 'Usage',
  operators: 'Operators',
  keys: 'API keys',
}

type Part = keyof typeof titles

// OwnTenant is the page of the operator's tenant.
export function OwnTenant() {
  const own = useTenant()
  return own ? <TenantPage name={own} /> : <Navigate to="/tenants" replace />
}

export function TenantPage({ name }: { name: string }) {
  const [search] = useAddress()
  const own = useTenant()
  const reads = useMay('access:read')
  const manages = useMay('accounts') && own
  const parts: Part[] = [
    ...(reads ? (['users', 'rules', 'limits'] as const) : []),
    'usage',
    ...(manages ? (['operators', 'keys'] as const) : []),
  ]
  const part = parts.find((p) => p === search.part) ?? parts[0]
  const found = useQuery({
    queryKey: ['tenants', 'one', name],
    enabled: reads,
    queryFn: () => body(api.GET('/api/v1/tenants/{name}', { params: { path: { name } } })),
  })
  const firstUser = useQuery({
    queryKey: ['tenants', 'users', name, { limit: 1 }],
    enabled: part === 'users',
    queryFn: () => body(api.GET('/api/v1/tenants/{name}/users', { params: { path: { name }, query: { limit: 1 } } })),
  })
  return (
    <Page
      title={name}
      note={found.data?.state}
      actions={
        !own && (
          <>
            <Link className="button" to="/clients" search={{ q: 'tenant:' + name }}>
              Clients
            </Link>
            <Link className="button" to="/things" search={{ tenant: name }}>
              Things
            </Link>
            <Link className="button" to="/streams" search={{ tenant: name }}>
              Streams
            </Link>
          </>
        )
      }
    >
      <Tabs
        label="Parts of this page"
        of={parts.map((p) => ({
          name: titles[p],
          to: own ? '/tenant' : '/tenants',
          search: { id: own ? '' : name, part: p },
          current: p === part,
        }))}
      />
      {part === 'users' && found.data && <Logins of={found.data} user={firstUser.data?.items[0]?.name} />}
      {part === 'users' && <TenantUsers name={name} />}
      {(part === 'rules' || part === 'limits') && (
        <Loaded of={found}>{(t) => <TenantText key={part} of={t} part={part} />}</Loaded>
      )}
      {part === 'usage' && <Usage tenant={name} />}
      {part === 'operators' && <Operators />}
      {part === 'keys' && <Keys />}
    </Page>
  )
}
