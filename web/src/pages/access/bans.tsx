import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { dateAndTime } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'
import { NewBan } from './newban'

// Bans are those of operators, and those of the guard against guessing.
export function Bans() {
  const may = useMay('clients:act')
  const client = useQueryClient()
  const [making, setMaking] = useState(false)
  const found = useQuery({ queryKey: ['bans'], queryFn: () => body(api.GET('/api/v1/bans')), refetchInterval: 5000 })
  const lift = useMutation({
    mutationFn: (id: string) => api.DELETE('/api/v1/bans/{id}', { params: { path: { id } } }),
    onSuccess: () => client.invalidateQueries({ queryKey: ['bans'] }),
    onError: sayError,
  })
  return (
    <Panel title="Bans" aside={may && <Button onClick={() => setMaking(true)}>New ban</Button>}>
      <Loaded of={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Empty title="No bans">
              <p>
                Repeated failed logins lead to an automatic ban: see <code>auth_ban_attempts</code>.
              </p>
            </Empty>
          ) : (
            <Table label="Bans" head={['Target', 'Reason', 'By', 'Until', '']}>
              {items.map((b) => (
                <tr key={b.id}>
                  <td className="mono break">
                    {b.client ?? b.user ?? b.address}
                    <div className="faint">{b.client ? 'client' : b.user ? 'user' : 'address'}</div>
                  </td>
                  <td className="break">
                    {b.why ?? (b.attempts ? `${b.attempts} failed logins${b.admin ? ' at the console' : ''}` : '')}
                  </td>
                  <td>{b.by ?? <span className="muted">the broker</span>}</td>
                  <td className="muted">{b.until ? dateAndTime(b.until) : 'lifted'}</td>
                  <td className="acts">
                    {may && (
                      <Button kind="quiet" onClick={() => lift.mutate(b.id)}>
                        Lift
                      </Button>
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Loaded>
      {making && <NewBan close={() => setMaking(false)} />}
    </Panel>
  )
}
