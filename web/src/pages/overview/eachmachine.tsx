import { Link } from '@tanstack/react-router'
import { bytes, exact, rate, short } from '../../format/number'
import { useCluster } from '../../machines/machines'
import { Panel } from '../../ui/panel'
import { State } from '../../ui/state'
import { Table } from '../../ui/table'

// EachMachine shows what each machine of a cluster has to do. The rest of the page is about all of
// them together.
export function EachMachine() {
  const { names, missing, numbers } = useCluster()
  if (names.length < 2) {
    return null
  }
  return (
    <Panel title="Nodes" aside={<Link to="/nodes">Manage nodes</Link>}>
      <Table
        label="Nodes"
        head={['Node', 'Connected', 'Offline sessions', 'In /s', 'Out /s', 'Queued', 'CPU', 'Memory']}
      >
        {names.map((name) => {
          const n = numbers[name] ?? {}
          if (missing.includes(name)) {
            return (
              <tr key={name}>
                <td>
                  <State kind="bad">{name}</State>
                </td>
                <td colSpan={7} className="muted">
                  not responding
                </td>
              </tr>
            )
          }
          return (
            <tr key={name}>
              <td>
                <State kind="on">{name}</State>
              </td>
              <td>
                <Link to="/clients" search={{ node: name, state: 'connected' }}>
                  {exact(n.connections ?? 0)}
                </Link>
              </td>
              <td>
                <Link to="/clients" search={{ node: name, state: 'offline' }}>
                  {exact(n.offline_clients ?? n.offline_sessions ?? 0)}
                </Link>
              </td>
              <td>{rate(n.messages_received ?? 0)}</td>
              <td>{rate(n.messages_sent ?? 0)}</td>
              <td>{short(n.queue_messages ?? 0)}</td>
              <td>{(100 * (n.cpu ?? 0)).toFixed(1)} %</td>
              <td>{n.resident_bytes === undefined ? '–' : bytes(n.resident_bytes)}</td>
            </tr>
          )
        })}
      </Table>
    </Panel>
  )
}
