import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { body, api } from '../../api/client'
import { short } from '../../format/number'
import { Button } from '../../ui/button'
import { Count } from '../../ui/count'
import { State } from '../../ui/state'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Table } from '../../ui/table'

const most = 200 // subscribers that are shown

type Props = { filter: string; clientsOnly: boolean; close: () => void }

// Subscribers shows who has subscribed to a filter. For a shared group it shows who is behind.
export function Subscribers({ filter, clientsOnly, close }: Props) {
  const query = { filter, limit: most, clients_only: clientsOnly }
  const found = useQuery({
    queryKey: ['subscribers', query],
    queryFn: () => body(api.GET('/api/v1/subscriptions/clients', { params: { query } })),
    refetchInterval: 3000,
  })
  return (
    <Panel
      title={<span className="mono break">{filter}</span>}
      aside={
        <Button kind="quiet" onClick={close}>
          Close
        </Button>
      }
    >
      <Loaded of={found}>
        {({ items }) => (
          <Table label="Subscribers" head={['Client', 'QoS', 'Queued']}>
            {items.map((s) => (
              <tr key={s.client + (s.mount_point ?? '') + (s.node ?? '')}>
                <td>
                  <Link to="/clients/client" search={{ id: s.client, mount: s.mount_point }}>
                    <State kind={s.connected ? 'on' : s.queued > 0 ? 'waits' : 'off'}>
                      <span className="mono">{s.client}</span>
                    </State>
                  </Link>
                </td>
                <td>{s.qos}</td>
                <td>
                  <Count of={s.queued} text={short(s.queued)} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Loaded>
    </Panel>
  )
}
