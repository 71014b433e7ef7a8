import { useQuery, useQueryClient } from '@tanstack/react-query'
import { createContext, useContext, useEffect, type ReactNode } from 'react'
import { api, body, onSessionLost, Problem, type Schemas } from '../api/client'
import { Failed } from '../ui/failed'
import { Login } from './login'
import { meKey } from './me'

type Me = Schemas['Me']
export type Scope =
  | 'clients:read'
  | 'clients:act'
  | 'payloads:read'
  | 'retained:write'
  | 'publish'
  | 'trace'
  | 'access:read'
  | 'access:write'
  | 'config:read'
  | 'config:write'
  | 'flows:write'
  | 'audit:read'
  | 'accounts'

const MeContext = createContext<Me | undefined>(undefined)

export function useMe(): Me {
  const me = useContext(MeContext)
  if (!me) {
    throw new Error('useMe is for what is inside a Session')
  }
  return me
}

// useTenant returns the tenant that the operator is confined to, if any.
export function useTenant(): string | undefined {
  return useMe().tenant
}

// useMayEverywhere is useMay for what the operators of a tenant cannot use.
export function useMayEverywhere(scope: Scope): boolean {
  const me = useMe()
  return !me.tenant && me.scopes.includes(scope)
}

// useStatsTopic returns the topic with the broker's numbers. It is empty for the operators of a tenant.
export function useStatsTopic(): string {
  return useTenant() ? '' : 'stats'
}

// useMay reports whether the operator may do something. The broker decides in any case.
export function useMay(scope: Scope): boolean {
  return useMe().scopes.includes(scope)
}

async function whoAmI(): Promise<Me | null> {
  try {
    return await body(api.GET('/api/v1/me'))
  } catch (e) {
    // the login says that a tenant is suspended, and lets somebody else in
    if ((e instanceof Problem && e.status === 401) || Problem.is(e, 'tenant_suspended')) {
      return null
    }
    throw e
  }
}

// Session shows its children to somebody who has logged in, and the login to others. If the session
// expires, the login comes back, and afterwards the same page.
export function Session({ children }: { children: ReactNode }) {
  const client = useQueryClient()
  const me = useQuery({ queryKey: meKey, queryFn: whoAmI, staleTime: 60_000 })
  useEffect(() => {
    onSessionLost(() => client.setQueryData(meKey, null))
  }, [client])
  if (me.data) {
    return <MeContext value={me.data}>{children}</MeContext>
  }
  if (me.data === null) {
    return <Login />
  }
  return me.error ? <Failed error={me.error} again={() => void me.refetch()} /> : null
}
