// mountOf returns the mount point of a tenant's clients.
export const mountOf = (tenant?: string) => (tenant ? `$tenant/${tenant}/` : undefined)

// tenantAt returns the tenant of a mount point or of a topic.
export const tenantAt = (mount = '') => /^\$tenant\/([^/]+)\//.exec(mount)?.[1]
