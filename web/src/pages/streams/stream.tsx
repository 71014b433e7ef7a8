import { Link, useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api } from '../../api/client'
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
import { useChosenTenant, useInterval } from '../things/queries'
import { Browse } from './browse'
import { named, useRefresh, useStreams, type Stream } from './queries'
import { ReplayDialog } from './replaydialog'
import { Replays } from './replays'
import { StreamDialog } from './streamdialog'

// StreamPage shows one stream: its size, its readers and its messages.
export function StreamPage() {
  const [{ name = '' }] = useAddress()
  const tenant = useChosenTenant()
  const found = useStreams(tenant, useInterval())
  const stream = found.data?.items.find((s) => s.name === name)
  const mayWrite = useMay('flows:write')
  const mayRead = useMay('payloads:read')
  const mayPublish = useMay('publish')
  const [replaying, setReplaying] = useState(false)
  return (
    <Page
      title={name || 'Stream'}
      note={tenant ? `of the tenant ${tenant}` : stream?.in_file && 'defined in flow_file'}
      actions={
        stream && (
          <>
            {mayRead && mayPublish && <Button onClick={() => setReplaying(true)}>Replay</Button>}
            {mayWrite && !stream.in_file && <StreamActions of={stream} tenant={tenant} />}
          </>
        )
      }
    >
      <Loaded of={found}>
        {() =>
          stream ? (
            <>
              <Status of={stream} />
              {stream.readers.length > 0 && <Readers of={stream} tenant={tenant} />}
              <Replays name={name} tenant={tenant} />
              {mayRead ? (
                <Browse key={name} name={name} tenant={tenant} />
              ) : (
                <Panel>
                  <Empty title="Viewing messages requires the operator role" />
                </Panel>
              )}
            </>
          ) : (
            <Panel>
              <Empty title="No such stream">
                <Link to="/streams" search={{ tenant }}>
                  All streams
                </Link>
              </Empty>
            </Panel>
          )
        }
      </Loaded>
      {replaying && <ReplayDialog name={name} tenant={tenant} close={() => setReplaying(false)} />}
    </Page>
  )
}

function StreamActions({ of: s, tenant }: { of: Stream; tenant?: string }) {
  const [editing, setEditing] = useState(false)
  const navigate = useNavigate()
  const refresh = useRefresh('streams')
  const remove = async () => {
    await api.DELETE('/api/v1/streams/{name}', named(s.name, tenant))
    await navigate({ to: '/streams', search: { tenant } })
    await refresh()
  }
  return (
    <>
      <Button onClick={() => setEditing(true)}>Change</Button>
      <Remove label="Delete stream" title={`Delete ${s.name}?`} remove={remove}>
        {`This also deletes its ${plural(s.messages, 'message')}, and cannot be undone.`}
      </Remove>
      {editing && <StreamDialog tenant={tenant} old={s} close={() => setEditing(false)} />}
    </>
  )
}

function Status({ of: s }: { of: Stream }) {
  const { filters, max_age, max_bytes, keep } = s.definition
  const limits = [max_age, max_bytes, keep && `${exact(keep)} per topic`].filter(Boolean).join(', ')
  return (
    <Panel title="Status">
      {s.problem && <p className="panel-body bad break">{s.problem}</p>}
      <Facts
        of={[
          [
            'Filters',
            <span key="filters" className="mono">
              {filters.join(', ')}
            </span>,
          ],
          ['Messages', `${exact(s.messages)}, ${bytes(s.bytes)}`],
          ['Topics', Boolean(keep) && exact(s.topics ?? 0)],
          ['Oldest message', s.oldest && dateAndTime(s.oldest)],
          ['Newest message', s.newest && dateAndTime(s.newest)],
          ['Limits', limits],
          [
            'Dropped',
            s.dropped > 0 && (
              <span key="dropped" className="bad">
                {exact(s.dropped)}
              </span>
            ),
          ],
        ]}
      />
    </Panel>
  )
}

function Readers({ of: s, tenant }: { of: Stream; tenant?: string }) {
  return (
    <Panel
      title="Readers"
      aside={s.all_readers > s.readers.length && <span className="muted">the slowest of {exact(s.all_readers)}</span>}
    >
      <Table label="Readers" head={['Client', 'Filter', 'Lag', 'Missed']}>
        {s.readers.map((r, i) => (
          <tr key={i}>
            <td className="break">
              <Link to="/clients/client" search={{ id: r.client, mount: mountOf(tenant) }}>
                {r.client}
              </Link>
            </td>
            <td className="mono break">{r.filter}</td>
            <td>{plural(r.lag, 'message')}</td>
            <td className={r.missed > 0 ? 'bad' : ''}>{exact(r.missed)}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
