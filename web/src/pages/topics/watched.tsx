import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useMemo, useState } from 'react'
import { api, body } from '../../api/client'
import { useMay, useTenant } from '../../app/session'
import { bytes, dateAndTime, exact } from '../../format/number'
import { fromBase64, pretty, textOf } from '../../format/payload'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Payload } from '../../ui/payload'
import { save } from '../../ui/save'
import { usePast } from '../streams/past'
import { mountOf, tenantAt } from '../tenants/mount'
import { useBirth } from './births'
import { CreateFlow } from './createflow'
import { Decoded } from './decoded'
import { Diff } from './diff'
import { HistoryNote } from './historynote'
import { MessageList } from './messagelist'
import { csvOf, useMessages, withPast, type Came } from './messages'
import { Publish } from './publish'
import { Numbers } from './numbers'
import { TellSilence } from './tellsilence'

// Only a topic with others below it has watchBelow.
type Props = { filter: string; watchBelow?: () => void; close: () => void }

const textIn = (m: Came | undefined) => textOf(fromBase64(m?.payload))

function saveCSV(all: readonly Came[]) {
  save('messages.csv', new Blob([csvOf(all, (m) => textIn(m) ?? m.payload ?? '')], { type: 'text/csv' }))
}

// useRetained returns the retained message of a topic, which may be older than the page.
function useRetained(filter: string) {
  const may = useMay('payloads:read')
  const exactTopic = !/[+#]/.test(filter)
  return useQuery({
    queryKey: ['retained', 'message', filter],
    queryFn: () => body(api.GET('/api/v1/retained/message', { params: { query: { topic: filter } } })),
    enabled: may && exactTopic,
  }).data
}

// NothingYet stands in for the first message. The messages of a branch are usually below it.
function NothingYet({ filter, watchBelow }: Omit<Props, 'close'>) {
  if (!watchBelow) {
    return <p className="muted">Waiting for a message.</p>
  }
  return (
    <div className="tools muted">
      The messages are in the topics below this one.
      <Button onClick={watchBelow}>Watch {filter}/#</Button>
    </div>
  )
}

// Watched shows the messages of a topic or a filter as they come, after those that streams have kept.
export function Watched({ filter, watchBelow, close }: Props) {
  const { all: live, count, lost } = useMessages(filter)
  const past = usePast(filter)
  const all = useMemo(() => withPast(live, past.messages), [live, past.messages])
  const mayRead = useMay('payloads:read')
  const own = useTenant()
  const mayWriteFlows = useMay('flows:write')
  const mayPublish = useMay('publish')
  const [chosen, setChosen] = useState<Came>()
  const retained = useRetained(filter)
  const wild = /[+#]/.test(filter)
  const shown = chosen ?? (wild ? undefined : all[0]) // those of many topics would only flicker
  const position = all.findIndex((m) => m.key === shown?.key)
  const before = position < 0 ? undefined : all.find((m, i) => i > position && m.topic === shown?.topic)
  const birth = useBirth(filter, all, mayRead ? (shown?.topic ?? filter) : '', shown?.time ?? retained?.published)
  const data = useMemo(() => fromBase64(shown ? shown.payload : retained?.payload), [shown, retained])
  return (
    <div className="watched">
      <Panel
        title={<span className="mono break">{shown?.topic ?? filter}</span>}
        aside={
          <span>
            <CreateFlow topic={shown?.topic ?? filter} data={data} />
            {mayWriteFlows && <TellSilence filter={filter} messages={all} />}
            <Link className="button quiet" to="/retained" search={{ filter: wild ? filter : filter + '/#' }}>
              Retained
            </Link>
            <Button kind="quiet" onClick={close}>
              Close
            </Button>
          </span>
        }
      >
        <Numbers filter={filter} all={all} />
        <div className="panel-body">
          {shown || retained ? (
            <>
              <p className="muted">
                {shown ? (
                  <>
                    {dateAndTime(shown.time)}, QoS {shown.qos}
                    {shown.client && (
                      <>
                        , from{' '}
                        <Link
                          to="/clients/client"
                          search={{ id: shown.client, mount: own ? undefined : mountOf(tenantAt(shown.topic)) }}
                        >
                          {shown.client}
                        </Link>
                      </>
                    )}
                  </>
                ) : (
                  <>Retained{retained?.published && ` since ${dateAndTime(retained.published)}`}</>
                )}
                {chosen && (
                  <Button kind="quiet" onClick={() => setChosen(undefined)}>
                    Show latest
                  </Button>
                )}
              </p>
              {mayRead && !own && (
                <Decoded
                  topic={shown?.topic ?? filter}
                  birth={birth}
                  data={data}
                  size={shown?.size ?? retained?.size ?? 0}
                />
              )}
              {mayRead ? (
                <Payload data={data} size={shown?.size ?? retained?.size ?? 0} />
              ) : (
                <p className="muted">{bytes(shown?.size ?? 0)}. Viewing payloads requires the operator role.</p>
              )}
              {before && mayRead && <Diff old={shownText(before)} now={shownText(shown)} />}
            </>
          ) : all.length > 0 ? (
            <p className="muted">Select a message to see it in full.</p>
          ) : (
            <NothingYet filter={filter} watchBelow={watchBelow} />
          )}
        </div>
      </Panel>
      <Panel
        title="Messages"
        aside={
          <span className="muted">
            {exact(count)} since this page was opened{lost > 0 && <span className="warn">, {exact(lost)} skipped</span>}
            {all.length > 0 && (
              <Button kind="quiet" onClick={() => saveCSV(all)}>
                CSV
              </Button>
            )}
          </span>
        }
      >
        <HistoryNote filter={filter} past={past} />
        <MessageList all={all} chosen={chosen} withTopics={wild} choose={setChosen} />
      </Panel>
      {mayPublish && <Publish topic={wild ? (shown?.topic ?? '') : filter} />}
    </div>
  )
}

function shownText(m: Came | undefined): string {
  const text = textIn(m) ?? ''
  return pretty(text) ?? text
}
