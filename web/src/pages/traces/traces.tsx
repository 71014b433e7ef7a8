import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'
import { useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { bytes, exact, secondsSince, span } from '../../format/number'
import { Button } from '../../ui/button'
import { State } from '../../ui/state'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'
import { Packets } from './packets'
import { BeginTrace } from './begintrace'
import { TraceFiles } from './tracefiles'

type Info = Schemas['TraceInfo'] // bytes of a payload; enough for nearly all

function selection(t: Info): string {
  return [t.tenant && `tenant ${t.tenant}`, t.client, t.user && `user ${t.user}`, t.address, t.topic]
    .filter(Boolean)
    .join(', ')
}

// Traces records what clients send and receive, packet by packet.
export function Traces() {
  const [search, setSearch] = useAddress()
  const own = useTenant()
  const client = useQueryClient()
  const found = useQuery({
    queryKey: ['traces'],
    queryFn: () => body(api.GET('/api/v1/traces')),
    refetchInterval: 2000,
  })
  const again = () => client.invalidateQueries({ queryKey: ['traces'] })
  const path = (id: number) => ({ params: { path: { id } } })
  const stop = useMutation({
    mutationFn: (id: number) => api.POST('/api/v1/traces/{id}/stop', path(id)),
    onSuccess: again,
    onError: sayError,
  })
  const remove = useMutation({
    mutationFn: (id: number) => api.DELETE('/api/v1/traces/{id}', path(id)),
    onSuccess: again,
    onError: sayError,
  })
  const open = found.data?.items.find((t) => String(t.id) === search.trace)
  const show = (id: number) => setSearch({ trace: String(id) })
  return (
    <Page title="Live trace" note="a client's packets">
      {open ? (
        <Packets
          key={open.id}
          of={open}
          title={selection(open)}
          close={() => setSearch({ trace: '' })}
          stop={() => stop.mutate(open.id)}
        />
      ) : (
        <BeginTrace begun={show} />
      )}
      <Panel title="Traces">
        <Loaded of={found}>
          {({ items }) =>
            items.length === 0 ? (
              <Empty title="No traces">
                A trace stops automatically and is deleted {own ? 'an hour' : 'a day'} later.
              </Empty>
            ) : (
              <Table label="Traces" head={['Target', 'State', 'Packets', 'Size', 'Files', '']}>
                {items.map((t) => (
                  <tr key={t.id}>
                    <td className="break">
                      <Button kind="quiet" onClick={() => show(t.id)}>
                        {selection(t)}
                      </Button>
                    </td>
                    <td>
                      <State kind={t.ended ? 'off' : 'on'}>
                        {t.ended
                          ? `ended ${span(secondsSince(t.ended))} ago`
                          : `running for ${span(secondsSince(t.began))}`}
                      </State>
                    </td>
                    <td>{exact(t.packets)}</td>
                    <td>{bytes(t.bytes)}</td>
                    <td>
                      <TraceFiles id={t.id} />
                    </td>
                    <td className="acts">
                      {!t.ended && (
                        <Button kind="quiet" onClick={() => stop.mutate(t.id)}>
                          Stop
                        </Button>
                      )}
                      <Button kind="quiet" onClick={() => remove.mutate(t.id)}>
                        Delete
                      </Button>
                    </td>
                  </tr>
                ))}
              </Table>
            )
          }
        </Loaded>
      </Panel>
    </Page>
  )
}
