// mountOf returns the mount point of a tenant's clients.
export const mountOf = (tenant?: string) => (tenant ? `$tenant/${tenant}/` : undefined)

// tenantAt returns the tenant of a mount point or of a topic.
export const tenantAt = (mount = '') => /^\$tenant\/([^/]+)\//.exec(mount)?.[1]

// tenantOfFilter returns the tenant to which all topics of a filter belong.
export function tenantOfFilter(filter: string): string | undefined {
  const tenant = tenantAt(filter)
  return tenant === '+' ? undefined : tenant
}
