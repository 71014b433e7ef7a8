import { useMemo } from 'react'
import { useAddress } from '../../app/where'
import { rate } from '../../format/number'
import { fromBase64, preview } from '../../format/payload'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { Grid, type Column } from '../../ui/grid'
import { Count } from '../../ui/count'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loading } from '../../ui/loading'
import { Failed } from '../../ui/failed'
import { Empty } from '../../ui/empty'
import { useLastValues } from '../streams/past'
import { HistoryActions } from './historyactions'
import { Rewind } from './rewind'
import { Watched } from './watched'
import { isOfTenants, isSystem, withoutSystem, type Node } from './levels'
import { useFound, useOpen, useTree } from './tree'
import './topics.css'
import { TopicName } from './topicname'
import { Silence } from './silence'

const wild = /[+#]/ // a topic filter has them, and a topic does not

// Topics shows the topics as they are, or as they were at the time that the address has.
export function Topics() {
  const [{ at }] = useAddress()
  return at ? <Rewind at={at} /> : <LiveTopics />
}

// LiveTopics is the tree of all topics with their rates and newest values. Beside it are the messages
// of the chosen topic, as they come.
function LiveTopics() {
  const [search, setSearch] = useAddress()
  const chosen = search.topic ?? ''
  const [open, toggle] = useOpen(chosen)
  const stored = useLastValues()
  const { nodes: tree, loading, error } = useTree(open, stored)
  const text = search.q ?? ''
  const found = useFound(wild.test(text) ? '' : text, stored)
  const showsAll = search.show === 'all'
  // Who searches for the broker's own topics, or has opened one, wants to see them.
  const withSystem = showsAll || text.startsWith('$') || isSystem(chosen)
  const withTenants = Boolean(search.tenants) || isOfTenants(chosen)
  const rows = found ?? tree.filter((n) => withTenants || !isOfTenants(n.topic))
  const nodes = withSystem ? rows : withoutSystem(rows)
  const hasTenants = tree.some((n) => isOfTenants(n.topic))
  const columns = useMemo<readonly Column<Node>[]>(
    () => [
      {
        id: 'topic',
        title: 'Topic',
        width: 'minmax(160px, 1.4fr)',
        phone: 'title',
        cell: (n) => <TopicName of={n} toggle={toggle} />,
      },
      {
        id: 'value',
        title: 'Latest value',
        width: 'minmax(80px, 1fr)',
        phone: 'note',
        cell: (n) => <span className="mono muted">{n.last?.payload ? preview(fromBase64(n.last.payload)) : ''}</span>,
      },
      {
        id: 'rate',
        title: '/s',
        width: '58px',
        number: true,
        phone: 'value',
        cell: (n) => <Count of={n.rate} text={rate(n.rate)} />,
      },
      { id: 'messages', title: 'Messages', width: '84px', number: true, cell: (n) => <Count of={n.messages} /> },
    ],
    [toggle],
  )
  const choose = (topic: string) => setSearch({ topic, q: '' })
  const openRow = (n: Node) => {
    choose(n.topic)
    if (n.below > 0 && !n.open) {
      toggle(n.topic + '/')
    }
  }
  const isBranch = tree.some((n) => n.topic === chosen && n.below > 0)
  return (
    <Page title="Topics" note="live messages by topic" actions={<HistoryActions />} fill>
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={text}
          aria-label="Topic or filter"
          placeholder="Part of a topic, or a filter such as home/+/light"
          onChange={(e) => setSearch({ q: e.target.value })}
          onKeyDown={(e) => e.key === 'Enter' && choose(text)}
        />
        {wild.test(text) && text !== chosen && (
          <Button onClick={() => choose(text)}>
            Watch <kbd>↵</kbd>
          </Button>
        )}
        {tree.some((n) => isSystem(n.topic)) && (
          <Chip on={showsAll} onClick={() => setSearch({ show: showsAll ? '' : 'all' })}>
            The broker's own topics
          </Chip>
        )}
        {hasTenants && (
          <Chip
            on={withTenants}
            onClick={() => setSearch(withTenants ? { tenants: '', topic: '' } : { tenants: 'all' })}
          >
            The topics of tenants
          </Chip>
        )}
      </div>
      <div className={`split ${chosen && 'chosen'} ${found ? 'found' : ''}`}>
        {error ? (
          <Failed error={error} />
        ) : loading ? (
          <Loading lines={8} />
        ) : nodes.length === 0 ? (
          <Panel>
            {found || hasTenants ? (
              <Empty title={found ? 'No matching topics' : 'No messages outside the tenants'} />
            ) : (
              <Silence />
            )}
          </Panel>
        ) : (
          <Grid
            label="Topics"
            columns={columns}
            count={nodes.length}
            row={(i) => nodes[i]}
            rowKey={(n) => n.topic}
            current={chosen || undefined}
            open={openRow}
            actions={(n) => [
              { label: 'Watch subtree', act: () => choose(n.topic + '/#') },
              { label: 'Open', key: 'ArrowRight', disabled: n.open || n.below === 0, act: () => toggle(n.topic + '/') },
              { label: 'Close', key: 'ArrowLeft', disabled: !n.open, act: () => toggle(n.topic + '/') },
            ]}
            foot={
              nodes.some((n) => n.more) &&
              'Some levels have more than 500 topics. Use the search field to find the rest.'
            }
          />
        )}
        {chosen && (
          <Watched
            key={chosen}
            filter={chosen}
            watchBelow={isBranch ? () => choose(chosen + '/#') : undefined}
            close={() => setSearch({ topic: '' })}
          />
        )}
      </div>
    </Page>
  )
}
