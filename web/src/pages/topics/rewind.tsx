import { useMemo, useState } from 'react'
import { useMay, useTenant } from '../../app/session'
import { useAddress } from '../../app/where'
import { plural } from '../../format/number'
import { recentTime, timeAt } from '../../format/time'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Grid, type Column } from '../../ui/grid'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { KeepHistory } from '../streams/keephistory'
import { useStateAt } from '../streams/past'
import { useStreams, type Stream } from '../streams/queries'
import { StoredMessage } from '../streams/storedmessage'
import { covers } from '../streams/filters'
import { flatNode, nodesOf, searchStored, storedLevel, type Node } from './levels'
import { previewOf } from './messagelist'
import type { Came } from './messages'
import { Minute } from './minute'
import { secondsOf, TimeSlider } from './timeslider'
import { TopicName } from './topicname'
import { useOpen } from './tree'

// Rewind shows the topic tree as it was at a time, from the messages that streams have kept.
export function Rewind({ at }: { at: string }) {
  const [, setSearch] = useAddress()
  const mayRead = useMay('payloads:read')
  const streams = useStreams()
  return (
    <Page
      title="Topics"
      note="as they were"
      actions={<Button onClick={() => setSearch({ at: '' })}>Back to live</Button>}
      fill
    >
      <Loaded of={streams}>
        {({ items }) => {
          if (!mayRead) {
            return (
              <Panel>
                <Empty title="Viewing the history requires the operator role" />
              </Panel>
            )
          }
          if (items.length === 0) {
            return (
              <Panel>
                <Empty title="No history">
                  <KeepHistory filter="#">Keep history of all topics</KeepHistory>
                </Empty>
              </Panel>
            )
          }
          return <Rewound at={at} streams={items} />
        }}
      </Loaded>
    </Page>
  )
}

function Rewound({ at, streams }: { at: string; streams: readonly Stream[] }) {
  const [search, setSearch] = useAddress()
  const own = useTenant()
  const [opened] = useState(() => Math.floor(Date.now() / 1000))
  const time = Number.isNaN(secondsOf(at)) ? opened : secondsOf(at)
  const ends = streams.flatMap((s) => [s.oldest, s.newest]).flatMap((end) => (end ? [secondsOf(end)] : []))
  // The page shows whole seconds, so the state is that at the end of the chosen one.
  const state = useStateAt(streams, new Date(time * 1000 + 999).toISOString())
  const chosen = state.data?.messages.find((m) => m.topic === search.topic)
  return (
    <>
      <TimeSlider
        time={time}
        earliest={Math.min(opened, ...ends)}
        latest={Math.max(opened, ...ends)}
        onChange={(to) => setSearch({ at: timeAt(to) })}
      />
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={search.q ?? ''}
          aria-label="Topic or filter"
          placeholder="Part of a topic, or a filter such as home/+/light"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
        {state.data?.incomplete && (
          <span className="warn">
            Topics may be missing.{' '}
            <Button kind="quiet" busy={state.isFetching} onClick={state.searchFurther}>
              Search further back
            </Button>
          </span>
        )}
      </div>
      <div className="split rewound">
        <Loaded of={state}>
          {({ messages }) => <RewoundTree messages={messages} old={state.isPlaceholderData} />}
        </Loaded>
        <div className="watched" tabIndex={0} role="group" aria-label="Details">
          {chosen && (
            <Panel title={<span className="mono break">{chosen.topic}</span>}>
              <div className="panel-body">
                <StoredMessage of={chosen} />
              </div>
            </Panel>
          )}
          {!own && <Minute time={time} />}
        </div>
      </div>
    </>
  )
}

function RewoundTree({ messages, old }: { messages: readonly Came[]; old: boolean }) {
  const [{ topic = '', q = '' }, setSearch] = useAddress()
  const [open, toggle] = useOpen(topic)
  const nodes = useMemo(() => {
    if (q === '') {
      return nodesOf((prefix) => ({ items: storedLevel(messages, prefix) }), open)
    }
    const isFilter = /[+#]/.test(q)
    return (
      isFilter
        ? searchStored(
            messages.filter((m) => covers(q, m.topic)),
            '',
          )
        : searchStored(messages, q)
    ).map(flatNode)
  }, [messages, open, q])
  const columns: readonly Column<Node>[] = [
    {
      id: 'topic',
      title: 'Topic',
      width: 'minmax(160px, 1.4fr)',
      phone: 'title',
      cell: (n) => <TopicName of={n} toggle={toggle} />,
    },
    {
      id: 'value',
      title: 'Value',
      width: 'minmax(80px, 1fr)',
      phone: 'note',
      cell: (n) => <span className="mono muted">{previewOf(n.last?.payload)}</span>,
    },
    {
      id: 'time',
      title: 'Published',
      width: '130px',
      number: true,
      phone: 'value',
      cell: (n) => n.last?.time && recentTime(n.last.time),
    },
  ]
  if (nodes.length === 0) {
    return (
      <Panel>
        <Empty title={q ? 'No matching topics' : 'No messages up to this time'}>
          <p>A topic is listed if a stream still has one of its messages from this time or before.</p>
        </Empty>
      </Panel>
    )
  }
  return (
    <Grid
      label="Topics"
      columns={columns}
      count={nodes.length}
      row={(i) => nodes[i]}
      rowKey={(n) => n.topic}
      old={old}
      current={topic || undefined}
      open={(n) => (n.last ? setSearch({ topic: n.topic }) : toggle(n.topic + '/'))}
      actions={(n) => [
        { label: 'Open', key: 'ArrowRight', disabled: n.open || n.below === 0, act: () => toggle(n.topic + '/') },
        { label: 'Close', key: 'ArrowLeft', disabled: !n.open, act: () => toggle(n.topic + '/') },
      ]}
      foot={`${plural(messages.length, 'topic')} with a stored message up to this time`}
    />
  )
}
