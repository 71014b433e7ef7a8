import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { useMay } from '../../app/session'
import { bytes, exact, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { useInterval } from '../things/queries'
import { Age } from './age'
import { EraseDialog, useMayErase } from './erasedialog'
import { KeepHistory } from './keephistory'
import { useStreams, type Stream } from './queries'
import { StreamDialog } from './streamdialog'

function StreamRow({ of: s, tenant }: { of: Stream; tenant?: string }) {
  const lag = Math.max(0, ...s.readers.map((r) => r.lag))
  return (
    <tr>
      <td className="break">
        <Link to="/streams/stream" search={{ name: s.name, tenant }}>
          {s.name}
        </Link>
        {s.problem && <p className="bad">{s.problem}</p>}
      </td>
      <td className="mono break">{s.definition.filters.join(', ')}</td>
      <td>
        {exact(s.messages)}
        {s.dropped > 0 && <span className="bad">, {exact(s.dropped)} dropped</span>}
      </td>
      <td>{bytes(s.bytes)}</td>
      <td>
        <Age of={s.oldest} />
      </td>
      <td>{s.readers.length > 0 && `${exact(s.all_readers)}, up to ${plural(lag, 'message')} behind`}</td>
    </tr>
  )
}

export function StreamList({ tenant }: { tenant?: string }) {
  const found = useStreams(tenant, useInterval())
  const mayWrite = useMay('flows:write')
  const [creating, setCreating] = useState(false)
  const mayErase = useMayErase()
  const [erasing, setErasing] = useState(false)
  return (
    <Loaded of={found}>
      {({ items, unavailable }) => (
        <Panel
          title="Streams"
          aside={
            <div className="tools">
              {mayErase && <Button onClick={() => setErasing(true)}>Erase messages</Button>}
              {mayWrite && !unavailable && (
                <Button kind="main" onClick={() => setCreating(true)}>
                  New stream
                </Button>
              )}
            </div>
          }
        >
          {unavailable && <p className="panel-body warn">No stream can be created: {unavailable}</p>}
          {items.length === 0 ? (
            <Empty title="No streams">
              <p>
                A <ManualLink page="streams.md">stream</ManualLink> stores the messages of some topics, so that you can
                read them later. A history is a stream that keeps the last messages of each topic.
              </p>
              {mayWrite && !unavailable && !tenant && <KeepHistory filter="#">Keep history of all topics</KeepHistory>}
            </Empty>
          ) : (
            <Table label="Streams" head={['Name', 'Filters', 'Messages', 'Size', 'Oldest', 'Readers']}>
              {items.map((s) => (
                <StreamRow key={s.name} of={s} tenant={tenant} />
              ))}
            </Table>
          )}
          {erasing && <EraseDialog tenant={tenant} close={() => setErasing(false)} />}
          {creating && (
            <StreamDialog tenant={tenant} taken={items.map((s) => s.name)} close={() => setCreating(false)} />
          )}
        </Panel>
      )}
    </Loaded>
  )
}
