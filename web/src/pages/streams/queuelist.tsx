import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { useMay } from '../../app/session'
import { exact } from '../../format/number'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { Age } from './age'
import { QueueDialog } from './queuedialog'
import { useQueues, type Queue } from './queues'

function QueueRow({ of: q, tenant }: { of: Queue; tenant?: string }) {
  return (
    <tr>
      <td className="break">
        <Link to="/streams/queue" search={{ name: q.name, tenant }}>
          {q.name}
        </Link>
        {q.problem && <p className="bad">{q.problem}</p>}
      </td>
      <td className="mono break">{q.definition.filter}</td>
      <td>
        {exact(q.messages)}
        {q.full && <span className="bad">, full</span>}
      </td>
      <td>
        <Age of={q.oldest} />
      </td>
      <td>{exact(q.member_count)}</td>
      <td className={q.dead_letters > 0 ? 'warn' : ''}>{exact(q.dead_letters)}</td>
    </tr>
  )
}

export function QueueList({ tenant }: { tenant?: string }) {
  const found = useQueues(tenant)
  const mayWrite = useMay('flows:write')
  const [creating, setCreating] = useState(false)
  return (
    <Loaded of={found}>
      {({ items, unavailable }) => (
        <Panel
          title="Queues"
          aside={
            mayWrite &&
            !unavailable && (
              <Button kind="main" onClick={() => setCreating(true)}>
                New queue
              </Button>
            )
          }
        >
          {unavailable && <p className="panel-body warn">No queue can be created: {unavailable}</p>}
          {items.length === 0 ? (
            <Empty title="No queues">
              <p>
                A <ManualLink page="queues.md">queue</ManualLink> gives each message to one of its members, and keeps
                the messages while no member is connected.
              </p>
            </Empty>
          ) : (
            <Table label="Queues" head={['Name', 'Filter', 'Length', 'Oldest', 'Members', 'Dead letters']}>
              {items.map((q) => (
                <QueueRow key={q.name} of={q} tenant={tenant} />
              ))}
            </Table>
          )}
          {creating && (
            <QueueDialog tenant={tenant} taken={items.map((q) => q.name)} close={() => setCreating(false)} />
          )}
        </Panel>
      )}
    </Loaded>
  )
}
