import type { Schemas } from '../api/client'
import type { Scope } from './session'

export type PageInfo = {
  name: string
  to: string // the path
  about: string
  needs?: Scope
  count?: string // the series whose newest number stands beside the name
  quick?: boolean // it is in the bar of a phone
}

export type PageGroup = { name: string; pages: readonly PageInfo[] }

// groups are the pages in the order of the navigation.
export const groups: readonly PageGroup[] = [
  { name: '', pages: [{ name: 'Overview', to: '/', about: 'broker status', quick: true }] },
  {
    name: 'Monitor',
    pages: [
      { name: 'Clients', to: '/clients', about: 'connections, sessions and disconnect reasons', quick: true },
      { name: 'Things', to: '/things', about: 'registered devices, their shadows and jobs' },
      { name: 'Topics', to: '/topics', about: 'live messages by topic', quick: true },
      { name: 'Retained', to: '/retained', about: 'the last retained message of each topic', count: 'retained_user_messages' },
      { name: 'Subscriptions', to: '/subscriptions', about: 'topic filters and their subscribers', count: 'subscriptions' },
      { name: 'Problems', to: '/problems', about: 'what needs attention', quick: true },
    ],
  },
  {
    name: 'Diagnose',
    pages: [
      { name: 'Live trace', to: '/traces', about: 'a client\'s packets', needs: 'trace' },
      { name: 'Logs', to: '/logs', about: 'the broker\'s log', needs: 'audit:read' },
      { name: 'Audit', to: '/audit', about: 'who changed what', needs: 'audit:read' },
    ],
  },
  {
    name: 'Configure',
    pages: [
      { name: 'Access', to: '/access', about: 'authentication and authorization', needs: 'access:read' },
      { name: 'Tenants', to: '/tenants', about: 'separate users, topics and limits', needs: 'access:read' },
      { name: 'Tenant', to: '/tenant', about: 'users, rules and usage' },
      { name: 'Listeners', to: '/listeners', about: 'ports and certificates' },
      { name: 'Bridges', to: '/bridges', about: 'links to other brokers' },
      { name: 'Flows', to: '/flows', about: 'process messages with SQL and send them to other systems' },
      { name: 'Nodes', to: '/nodes', about: 'cluster members and their status' },
      { name: 'Settings', to: '/settings', about: 'the active configuration and its sources', needs: 'config:read' },
      { name: 'MQTT client', to: '/mqtt', about: 'publish and subscribe from the browser', needs: 'publish' },
    ],
  },
]

export const pages = groups.flatMap((g) => g.pages)

const forTenants = ['/clients', '/things', '/topics', '/retained', '/subscriptions', '/traces', '/flows', '/tenant']

// isFor reports whether a page works for an operator.
export const isFor = (me: Schemas['Me'], p: PageInfo): boolean =>
  (me.tenant ? forTenants.includes(p.to) : p.to !== '/tenant') && (!p.needs || me.scopes.includes(p.needs))
