import {
  createHashHistory,
  createRootRoute,
  createRoute,
  createRouter,
  lazyRouteComponent,
  Outlet,
  type RouteComponent,
} from '@tanstack/react-router'
import { Access } from '../pages/access/access'
import { Audit } from '../pages/audit/audit'
import { Bridges } from '../pages/bridges/bridges'
import { ClientPage } from '../pages/client/client'
import { Clients } from '../pages/clients/clients'
import { AddDevice } from '../pages/device/adddevice'
import { Features } from '../pages/features/features'
import { FlowPage } from '../pages/flows/flow'
import { Flows } from '../pages/flows/flows'
import { Listeners } from '../pages/listeners/listeners'
import { Logs } from '../pages/logs/logs'
import { Machines } from '../pages/machines/machines'
import { Overview } from '../pages/overview/overview'
import { Problems } from '../pages/problems/problems'
import { RetainedPage } from '../pages/retained/retained'
import { Settings } from '../pages/settings/settings'
import { QueuePage } from '../pages/streams/queue'
import { StreamPage } from '../pages/streams/stream'
import { Streams } from '../pages/streams/streams'
import { Subscriptions } from '../pages/subscriptions/subscriptions'
import { OwnTenant } from '../pages/tenants/tenant'
import { Tenants } from '../pages/tenants/tenants'
import { JobPage } from '../pages/things/job'
import { ThingPage } from '../pages/things/thing'
import { Things } from '../pages/things/things'
import { Topics } from '../pages/topics/topics'
import { Traces } from '../pages/traces/traces'
import { Failed } from '../ui/failed'
import { Empty } from '../ui/empty'
import { LoginLink } from './loginlink'
import { Session } from './session'
import { Setup } from './setup'
import { Shell } from './shell'
import { parseSearch, stringifySearch, type Search } from './where'

// The address of a page is in the fragment of the URL. So the console works below any path, and no
// server needs to know the pages.
const root = createRootRoute({
  component: Outlet,
  validateSearch: (search: Record<string, unknown>): Search => search as Search,
  notFoundComponent: () => (
    <Empty title="Page not found">
      <a href="#/">Go to the overview</a>
    </Empty>
  ),
  errorComponent: ({ error, reset }) => <Failed error={error} again={reset} />,
})

const shell = createRoute({
  getParentRoute: () => root,
  id: 'shell',
  component: () => (
    <Session>
      <Shell />
    </Session>
  ),
})

const page = <Path extends string>(path: Path, component: RouteComponent) =>
  createRoute({ getParentRoute: () => shell, path, component })

const tree = root.addChildren([
  createRoute({ getParentRoute: () => root, path: '/setup/$token', component: Setup }),
  createRoute({ getParentRoute: () => root, path: '/login/$token', component: LoginLink }),
  shell.addChildren([
    page('/', Overview),
    page('/clients', Clients),
    page('/clients/client', ClientPage),
    page('/clients/add', AddDevice),
    page('/things', Things),
    page('/things/thing', ThingPage),
    page('/things/job', JobPage),
    page('/topics', Topics),
    page('/retained', RetainedPage),
    page('/streams', Streams),
    page('/streams/stream', StreamPage),
    page('/streams/queue', QueuePage),
    page('/subscriptions', Subscriptions),
    page('/problems', Problems),
    page('/traces', Traces),
    page('/logs', Logs),
    page('/audit', Audit),
    page('/access', Access),
    page('/tenants', Tenants),
    page('/tenant', OwnTenant),
    page('/listeners', Listeners),
    page('/bridges', Bridges),
    page('/flows', Flows),
    page('/flows/flow', FlowPage),
    page('/nodes', Machines),
    page('/machines', Machines), // for old bookmarks
    page('/features', Features),
    page('/settings', Settings),
    createRoute({
      getParentRoute: () => shell,
      path: '/mqtt',
      component: lazyRouteComponent(() => import('../pages/mqtt/mqtt'), 'MQTTClient'),
    }),
  ]),
])

export const router = createRouter({
  routeTree: tree,
  history: createHashHistory(),
  parseSearch,
  stringifySearch,
  defaultStructuralSharing: true,
})

declare module '@tanstack/react-router' {
  interface Register {
    router: typeof router
  }
}
