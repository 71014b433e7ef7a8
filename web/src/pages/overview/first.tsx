import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body } from '../../api/client'
import type { Now } from '../../api/history'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { useGone } from '../clients/gone'
import { AddDeviceLink } from '../device/addlink'
import { Command } from './command'
import { commandFor, portOf } from './suggestion'

const isLocal = (name: string): boolean => !portOf(name) || /^(127\.|\[::1]|localhost:)/.test(name)

// FirstSteps leads somebody who has just started the broker to the first message. It leaves when
// the broker has had a device.
export function FirstSteps({ now }: { now: Now }) {
  const gone = useGone()
  const fresh = now.connections === 0 && !now.offline_clients && gone?.offline === 0
  const listeners = useQuery({
    queryKey: ['listeners'],
    queryFn: () => body(api.GET('/api/v1/listeners')),
    enabled: fresh,
  })
  if (!fresh || !listeners.data) {
    return null
  }
  const mqtt = listeners.data.items.find((l) => l.protocol === 'mqtt' && !l.tls)
  const remote = listeners.data.items.find((l) => l.protocol !== 'http_api' && !isLocal(l.name))
  return (
    <Panel className="steps">
      <div className="tools">
        <h2>No devices connected</h2>
        <span className="right">
          <AddDeviceLink />
        </span>
      </div>
      <ol>
        <li>
          {remote ? (
            <>
              Point a device at this host, port <b>{portOf(remote.name)}</b>. It appears here as soon as it connects.
            </>
          ) : (
            <>
              Only programs on this host can connect. To accept devices from the network,{' '}
              <ManualLink page="guides/start.md#set-up-a-broker-for-real-devices">
                set up the broker for them
              </ManualLink>
              .
            </>
          )}
        </li>
        <li>
          Or publish a message from a terminal on this host, and see it in <Link to="/topics">Topics</Link>:
          <Command text={commandFor(listeners.data.items, 'pub', '-t home/kitchen/temperature -m 21.5 -r')} />
        </li>
      </ol>
      {mqtt && !mqtt.allow_anonymous && (
        <p className="muted">
          Devices need a username and password. Manage them under <Link to="/access">Access</Link>.
        </p>
      )}
    </Panel>
  )
}
