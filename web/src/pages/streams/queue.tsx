import { Link, useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { bytes, dateAndTime, exact, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Facts } from '../../ui/facts'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { Remove } from '../flows/remove'
import { mountOf } from '../tenants/mount'
import { useChosenTenant } from '../things/queries'
import { named, useRefresh } from './queries'
import { QueueDialog } from './queuedialog'
import { QueueLetters } from './queueletters'
import { useQueues, type Queue } from './queues'

type Props = { of: Queue; tenant?: string }

// QueuePage shows one queue: its length, its members and its dead letters.
export function QueuePage() {
  const [{ name = '' }] = useAddress()
  const tenant = useChosenTenant()
  const found = useQueues(tenant)
  const queue = found.data?.items.find((q) => q.name === name)
  const mayWrite = useMay('flows:write')
  const mayRead = useMay('payloads:read')
  return (
    <Page
      title={name || 'Queue'}
      note={tenant ? `of the tenant ${tenant}` : queue?.in_file && 'defined in flow_file'}
      actions={
        queue &&
        mayWrite && (
          <>
            {queue.messages > 0 && <Purge of={queue} tenant={tenant} />}
            {!queue.in_file && <QueueActions of={queue} tenant={tenant} />}
          </>
        )
      }
    >
      <Loaded of={found}>
        {() =>
          queue ? (
            <>
              <Status of={queue} />
              <Members of={queue} tenant={tenant} />
              {mayRead && queue.dead_letters > 0 && <QueueLetters key={name} name={name} tenant={tenant} />}
            </>
          ) : (
            <Panel>
              <Empty title="No such queue">
                <Link to="/streams" search={{ part: 'queues', tenant }}>
                  All queues
                </Link>
              </Empty>
            </Panel>
          )
        }
      </Loaded>
    </Page>
  )
}

function Purge({ of: q, tenant }: Props) {
  const refresh = useRefresh('queues')
  const purge = async () => {
    let result
    do {
      result = await body(api.DELETE('/api/v1/queues/{name}/messages', named(q.name, tenant)))
    } while (result.more)
    await refresh()
  }
  return (
    <Remove label="Purge" title={`Purge ${q.name}?`} remove={purge}>
      {`This deletes the ${plural(q.messages - q.in_flight, 'message')} that no member has, and cannot be undone.`}
    </Remove>
  )
}

function QueueActions({ of: q, tenant }: Props) {
  const [editing, setEditing] = useState(false)
  const navigate = useNavigate()
  const refresh = useRefresh('queues')
  const remove = async () => {
    await api.DELETE('/api/v1/queues/{name}', named(q.name, tenant))
    await navigate({ to: '/streams', search: { part: 'queues', tenant } })
    await refresh()
  }
  return (
    <>
      <Button onClick={() => setEditing(true)}>Change</Button>
      <Remove label="Delete queue" title={`Delete ${q.name}?`} remove={remove}>
        {`This also deletes its ${plural(q.messages, 'message')} and ${plural(q.dead_letters, 'dead letter')}, and cannot be undone.`}
      </Remove>
      {editing && <QueueDialog tenant={tenant} old={q} close={() => setEditing(false)} />}
    </>
  )
}

const lost = (count: number) => count > 0 && <span className="bad">{exact(count)}</span>

function Status({ of: q }: Props) {
  const { filter, max_age, max_bytes, max_messages } = q.definition
  const limits = [max_age, max_bytes, max_messages && plural(max_messages, 'message')].filter(Boolean).join(', ')
  return (
    <Panel title="Status">
      {q.problem && <p className="panel-body bad break">{q.problem}</p>}
      {q.full && (
        <p className="panel-body bad">
          The queue is full, so publishers are refused. Add members, or raise its limits.
        </p>
      )}
      <Facts
        of={[
          [
            'Filter',
            <span key="filter" className="mono">
              {filter}
            </span>,
          ],
          ['Length', `${exact(q.messages)}, ${bytes(q.bytes)}`],
          ['In flight', exact(q.in_flight)],
          ['Oldest message', q.oldest && dateAndTime(q.oldest)],
          ['Limits', limits],
          ['Dead letters', exact(q.dead_letters)],
          ['Acknowledged since start', exact(q.acknowledged)],
          ['Sent at QoS 0, unconfirmed', q.unconfirmed > 0 && exact(q.unconfirmed)],
          ['Missed while full', lost(q.dropped)],
          ['Redelivered since start', exact(q.redelivered)],
          ['Expired', lost(q.expired)],
          ['Dropped dead letters', lost(q.dropped_dead_letters)],
          ['Node', q.node],
        ]}
      />
    </Panel>
  )
}

function Members({ of: q, tenant }: Props) {
  return (
    <Panel
      title="Members"
      aside={q.member_count > q.members.length && <span className="muted">the first of {exact(q.member_count)}</span>}
    >
      {q.members.length === 0 ? (
        <p className="panel-body muted break">
          No member is connected. A worker joins by subscribing to{' '}
          <code>
            $share/{q.name}/{q.definition.filter}
          </code>{' '}
          at QoS 1.
        </p>
      ) : (
        <Table label="Members" head={['Client', 'In flight', '']}>
          {q.members.map((m, i) => (
            <tr key={i}>
              <td className="break">
                <Link to="/clients/client" search={{ id: m.client, mount: mountOf(tenant) }}>
                  {m.client}
                </Link>
                {m.node && <span className="faint"> on {m.node}</span>}
              </td>
              <td>{exact(m.in_flight)}</td>
              <td className="warn">
                {m.undelivered ? `${plural(m.undelivered, 'message')} denied to it, or too large for it` : ''}
              </td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  )
}
