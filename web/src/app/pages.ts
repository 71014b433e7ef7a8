import type { Schemas } from '../api/client'
import type { Scope } from './session'

export type PageInfo = {
  name: string
  to: string // the path
  manual: string // the page of the manual that explains it
  about: string
  purpose?: string // what the feature is for, if the menu has it only while it is in use
  needs?: Scope
  count?: string // the series whose newest number stands beside the name
  quick?: boolean // it is in the bar of a phone
}

export type PageGroup = { name: string; pages: readonly PageInfo[] }

// groups are the pages in the order of the navigation.
export const groups: readonly PageGroup[] = [
  { name: '', pages: [{ name: 'Overview', to: '/', manual: 'console.md', about: 'broker status', quick: true }] },
  {
    name: 'Monitor',
    pages: [
      {
        name: 'Clients',
        to: '/clients',
        manual: 'guides/clients.md',
        about: 'connections, sessions and disconnect reasons',
        quick: true,
      },
      {
        name: 'Things',
        to: '/things',
        manual: 'things.md',
        about: 'registered devices, their shadows and jobs',
        purpose:
          'Keep a register of your devices with the state that each should have, and roll out jobs such as firmware updates. Devices that were written for AWS IoT Core can use it.',
      },
      { name: 'Topics', to: '/topics', manual: 'console.md', about: 'live messages by topic', quick: true },
      {
        name: 'Retained',
        to: '/retained',
        manual: 'console.md',
        about: 'the last retained message of each topic',
        count: 'retained_user_messages',
      },
      {
        name: 'Streams',
        to: '/streams',
        manual: 'streams.md',
        about: 'message history, queues and delayed messages',
        purpose:
          'Keep a history of messages, to see what a sensor sent last night. Queues share work between programs, and delayed messages are delivered later.',
      },
      {
        name: 'Subscriptions',
        to: '/subscriptions',
        manual: 'console.md',
        about: 'topic filters and their subscribers',
      },
      { name: 'Problems', to: '/problems', manual: 'guides/refused.md', about: 'what needs attention', quick: true },
    ],
  },
  {
    name: 'Diagnose',
    pages: [
      { name: 'Live trace', to: '/traces', manual: 'tracing.md', about: "a client's packets", needs: 'trace' },
      { name: 'Logs', to: '/logs', manual: 'reasons.md', about: "the broker's log", needs: 'audit:read' },
      { name: 'Audit', to: '/audit', manual: 'admin.md', about: 'who changed what', needs: 'audit:read' },
    ],
  },
  {
    name: 'Configure',
    pages: [
      {
        name: 'Access',
        to: '/access',
        manual: 'guides/access-methods.md',
        about: 'authentication and authorization',
        needs: 'access:read',
      },
      {
        name: 'Tenants',
        to: '/tenants',
        manual: 'tenants.md',
        about: 'separate users, topics and limits',
        purpose:
          'Let several customers or teams share this broker. Each has its own users, topics and limits, and sees nothing of the others.',
        needs: 'access:read',
      },
      { name: 'Tenant', to: '/tenant', manual: 'tenants.md', about: 'users, rules and usage' },
      { name: 'Listeners', to: '/listeners', manual: 'listeners.md', about: 'ports and certificates' },
      {
        name: 'Bridges',
        to: '/bridges',
        manual: 'bridges.md',
        about: 'links to other brokers',
        purpose:
          'Exchange messages with another broker, such as one in the cloud. Messages can wait here while the connection is down.',
      },
      {
        name: 'Flows',
        to: '/flows',
        manual: 'flows.md',
        about: 'process messages with SQL and send them to other systems',
        purpose:
          'Select and reshape messages with SQL, and send them to a database, a webhook or your phone. A flow can also tell you when a sensor falls silent.',
      },
      {
        name: 'Nodes',
        to: '/nodes',
        manual: 'cluster.md',
        about: 'cluster members and their status',
        purpose: 'Run the broker on three or more machines as a cluster, so that it goes on when one of them fails.',
      },
      {
        name: 'Settings',
        to: '/settings',
        manual: 'unio.conf.md',
        about: 'the active configuration and its sources',
        needs: 'config:read',
      },
      {
        name: 'MQTT client',
        to: '/mqtt',
        manual: 'console.md',
        about: 'publish and subscribe from the browser',
        needs: 'publish',
      },
      { name: 'More features', to: '/features', manual: 'concepts.md', about: 'the features that are off' },
    ],
  },
]

export const pages = groups.flatMap((g) => g.pages)

const forTenants = [
  '/clients',
  '/things',
  '/topics',
  '/retained',
  '/streams',
  '/subscriptions',
  '/traces',
  '/flows',
  '/tenant',
  '/features',
]

// isFor reports whether a page works for an operator.
export const isFor = (me: Schemas['Me'], p: PageInfo): boolean =>
  (me.tenant ? forTenants.includes(p.to) : p.to !== '/tenant') && (!p.needs || me.scopes.includes(p.needs))
