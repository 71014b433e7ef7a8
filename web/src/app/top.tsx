import { useQuery } from '@tanstack/react-query'
import { useLocation, Link } from '@tanstack/react-router'
import { useEffect } from 'react'
import { body, api } from '../api/client'
import { Go } from '../ui/go'
import { ManualLink } from '../ui/manuallink'
import { LiveButton } from './livebutton'
import { Logo } from './logo'
import { MissingNodes } from './missingnodes'
import { OperatorMenu } from './operatormenu'
import type { PageInfo } from './pages'
import { Pulse } from './pulse'
import { useTenant } from './session'
import { useAddress } from './where'

export function Top({ page, search }: { page: PageInfo; search: () => void }) {
  const { pathname } = useLocation()
  const [{ id, tenant: chosen }] = useAddress()
  const within = pathname === page.to ? undefined : id // such as the client below Clients
  const tenant = useTenant()
  const nodes = useQuery({
    queryKey: ['nodes'],
    queryFn: () => body(api.GET('/api/v1/nodes')),
    staleTime: Infinity,
    enabled: !tenant,
  })
  const node = tenant ?? nodes.data?.items.find((n) => n.here)?.name ?? ''
  useEffect(() => {
    document.title = [within, page.name, node, 'Unio'].filter(Boolean).join(' · ')
  }, [within, page, node])
  return (
    <header className="top">
      <Link to="/" className="brand">
        <Logo /> Unio
      </Link>
      <span className="crumb">
        {node} /{' '}
        {within === undefined ? (
          <b>{page.name}</b>
        ) : (
          <>
            <Go to={page.to} search={{ tenant: chosen }}>
              {page.name}
            </Go>{' '}
            / <b className="mono">{within || '(empty)'}</b>
          </>
        )}
      </span>
      <MissingNodes />
      {tenant ? <span className="pulse" /> : <Pulse />}
      <button type="button" className="pill find" onClick={search}>
        Search <kbd>Ctrl K</kbd>
      </button>
      <ManualLink className="pill help" page={page.manual} aria-label="Manual" title="Open the manual for this page">
        ?
      </ManualLink>
      <LiveButton />
      <OperatorMenu />
    </header>
  )
}
