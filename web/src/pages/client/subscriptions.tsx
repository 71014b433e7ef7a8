import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Panel } from '../../ui/panel'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { sayError } from '../../ui/toast'

function optionsOf(s: Schemas['Subscription']): string {
  return [
    s.no_local && 'no local',
    s.retain_as_published && 'retain as published',
    s.retain_handling ? `retain handling ${s.retain_handling}` : '',
    s.id ? `id ${s.id}` : '',
  ]
    .filter(Boolean)
    .join(', ')
}

// Subscriptions shows what a client has subscribed to. An operator can change it in its name.
export function Subscriptions({ of: c }: { of: Schemas['ClientDetail'] }) {
  const may = useMay('clients:act')
  const client = useQueryClient()
  const [adding, setAdding] = useState(false)
  const [filter, setFilter] = useState('')
  const [qos, setQoS] = useState(0)
  const again = () => client.invalidateQueries({ queryKey: ['client', c.id] })
  const query = { id: c.id, mount_point: c.mount_point }
  const add = useMutation({
    mutationFn: () => api.PUT('/api/v1/client/subscription', { params: { query }, body: { filter, qos } }),
    onSuccess: () => {
      setAdding(false)
      return again()
    },
  })
  const remove = useMutation({
    mutationFn: (f: string) =>
      api.DELETE('/api/v1/client/subscription', { params: { query: { ...query, filter: f } } }),
    onSuccess: again,
    onError: sayError,
  })
  return (
    <Panel
      title="Subscriptions"
      aside={
        may && (
          <Button kind="quiet" onClick={() => setAdding(true)}>
            Add subscription
          </Button>
        )
      }
    >
      {c.filters.length === 0 ? (
        <Empty title="No subscriptions" />
      ) : (
        <Table label="Subscriptions" head={['Filter', 'QoS', 'Options', '']}>
          {c.filters.map((s) => (
            <tr key={s.filter}>
              <td>
                <span className="mono break">{s.filter}</span>
                {c.unmatched_filters?.includes(s.filter) && <div className="warn">no match yet</div>}
              </td>
              <td>{s.qos}</td>
              <td className="muted">{optionsOf(s)}</td>
              <td className="acts">
                {may && (
                  <Button kind="quiet" onClick={() => remove.mutate(s.filter)}>
                    Remove
                  </Button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {c.unmatched_filters && (
        <p className="panel-body muted">
          Matches count since this node started. Filters are case-sensitive, and a leading or trailing slash is a level
          of its own.
        </p>
      )}
      {adding && (
        <Modal
          title={`Add subscription for ${c.id}`}
          action="Add"
          busy={add.isPending}
          error={add.error}
          onSubmit={() => add.mutate()}
          onClose={() => setAdding(false)}
        >
          <Field label="Topic filter">
            <input required value={filter} placeholder="home/+/light" onChange={(e) => setFilter(e.target.value)} />
          </Field>
          <Field label="QoS">
            <select value={qos} onChange={(e) => setQoS(Number(e.target.value))}>
              {[0, 1, 2].map((q) => (
                <option key={q}>{q}</option>
              ))}
            </select>
          </Field>
        </Modal>
      )}
    </Panel>
  )
}
