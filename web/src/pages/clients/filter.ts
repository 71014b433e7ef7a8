import type { paths } from '../../api/schema'

// A filter for clients is written as one text: words that the client id or the user name has, and
// names with values, such as state:offline queued:>100 since:<10m address:10.1.0.0/16.

export type ClientFilter = Omit<
  NonNullable<paths['/api/v1/clients']['get']['parameters']['query']>,
  'limit' | 'offset' | 'cursor' | 'id' | 'sort' | 'include'
>

const units: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 }

// seconds returns 600 for 10m. A number alone has seconds.
function seconds(text: string): number | undefined {
  const [, number, unit = 's'] = /^(\d+)([smhd])?$/.exec(text) ?? []
  return number === undefined ? undefined : Number(number) * (units[unit] ?? 1)
}

function one(name: string, value: string): ClientFilter | undefined {
  const more = value.startsWith('>')
  const rest = value.replace(/^[<>]/, '')
  switch (name) {
    case 'state':
      return value === 'connected' || value === 'offline' || value === 'one_time' ? { state: value } : undefined
    case 'version':
      return value === '3.1' || value === '3.1.1' || value === '5.0' ? { version: value } : undefined
    case 'user':
    case 'tenant':
    case 'listener':
    case 'address':
    case 'cause':
      return value ? { [name]: value } : undefined
    case 'node':
    case 'machine':
      return value ? { node: value } : undefined
    case 'queued':
      return /^\d+$/.test(rest) ? { queued_gt: Number(rest) } : undefined
    case 'since': {
      const limit = seconds(rest)
      return limit === undefined ? undefined : more ? { since_gt: limit } : { since_lt: limit }
    }
  }
  return undefined
}

export function parseFilter(text: string): ClientFilter {
  const filter: ClientFilter = {}
  const words: string[] = []
  for (const word of text.split(/\s+/).filter(Boolean)) {
    const [, name = '', value = ''] = /^([a-z]+):(.+)$/.exec(word) ?? []
    const found = one(name, value)
    if (found) {
      Object.assign(filter, found)
    } else {
      words.push(word)
    }
  }
  if (words.length > 0) {
    filter.q = words.join(' ')
  }
  return filter
}

// selectsRefused reports whether refused connections are shown for a filter. They can be found by a
// text, a tenant and a cause.
export function selectsRefused(filter: ClientFilter): boolean {
  const applies = (name: string) => ['tenant', 'cause', 'state'].includes(name)
  return filter.state !== 'connected' && (Boolean(filter.q) || Object.keys(filter).every(applies))
}
