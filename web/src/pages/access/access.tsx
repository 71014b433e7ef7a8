import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Page } from '../../ui/page'
import { Tabs } from '../../ui/tabs'
import { Bans } from './bans'
import { Keys } from './keys'
import { Operators } from './operators'
import { Roles } from './roles'
import { Rules } from './rules'
import { Groups } from './groups'
import { useSecurity } from './security'
import { SecurityClients } from './securityclients'
import { Simulate } from './simulate'
import { Users } from './users'
import './access.css'

const parts = {
  users: ['Users', Users],
  clients: ['Dynamic clients', SecurityClients],
  groups: ['Groups', Groups],
  roles: ['Roles', Roles],
  rules: ['Rules', Rules],
  simulate: ['Simulate', Simulate],
  bans: ['Bans', Bans],
  operators: ['Operators', Operators],
  keys: ['API keys', Keys],
} as const

type Part = keyof typeof parts

const ofDynamicSecurity: readonly Part[] = ['clients', 'groups', 'roles']
const ofAdmins: readonly Part[] = ['operators', 'keys']

// Access has who may connect, what they may do, and who may use this console. While dynamic security
// is off, only an address leads to its parts, which then say how to turn it on.
export function Access() {
  const [search] = useAddress()
  const admin = useMay('accounts')
  const part: Part = search.part && search.part in parts ? (search.part as Part) : 'users'
  const Shown = parts[part][1]
  const security = useSecurity('roles')
  const hasDynamicSecurity = security.data !== undefined || (security.isError && !security.off)
  const hidden = [
    ...(admin ? [] : ofAdmins),
    ...(hasDynamicSecurity ? [] : ofDynamicSecurity.filter((p) => p !== part)),
  ]
  const names = (Object.keys(parts) as Part[]).filter((p) => !hidden.includes(p))
  return (
    <Page title="Access" note="authentication and authorization">
      <Tabs
        label="Parts of this page"
        of={names.map((p) => ({ name: parts[p][0], to: '/access', search: { part: p }, current: p === part }))}
      />
      <Shown />
    </Page>
  )
}
