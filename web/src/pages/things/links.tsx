import { Link } from '@tanstack/react-router'
import { Id } from '../../ui/id'
import { mountOf, tenantAt } from '../tenants/mount'
import { useChosenTenant, useThing } from './queries'

// IdLink leads to a thing or a job of the chosen tenant.
export function IdLink({ to, id }: { to: '/things/thing' | '/things/job'; id: string }) {
  return (
    <Link to={to} search={{ id, tenant: useChosenTenant() }}>
      <Id of={id} />
    </Link>
  )
}

// ThingOfClient leads to the thing that has a client's id as its name, if there is one.
export function ThingOfClient({ id, mount }: { id: string; mount?: string }) {
  const tenant = tenantAt(mount)
  const enabled = /^[\w:-]{1,128}$/.test(id) && mount === mountOf(tenant)
  const { data } = useThing(id, tenant, { enabled })
  return (
    enabled &&
    data && (
      <Link className="button" to="/things/thing" search={{ id, tenant }}>
        Thing
      </Link>
    )
  )
}
