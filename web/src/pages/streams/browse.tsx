import { useInfiniteQuery } from '@tanstack/react-query'
import { useMemo, useState } from 'react'
import { useAddress } from '../../app/where'
import { bytes, dateAndTime, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Empty } from '../../ui/empty'
import { Field } from '../../ui/field'
import { Loading } from '../../ui/loading'
import { ManualLink } from '../../ui/manuallink'
import { Modal } from '../../ui/modal'
import { Panel } from '../../ui/panel'
import { RequestError } from '../../ui/requesterror'
import { Table } from '../../ui/table'
import { TimeField } from '../../ui/timefield'
import { previewOf } from '../topics/messagelist'
import type { Came } from '../topics/messages'
import { Aggregates } from './aggregates'
import { cutWarning } from './cut'
import { entriesOf, fetchResults, messageOf, resultsOf, type Entry, type Selection } from './entries'
import { Export } from './export'
import { StoredMessage } from './storedmessage'
import './streams.css'

const pageSize = 100

// Browse searches the messages of a stream. The search is part of the address.
export function Browse({ name, tenant }: { name: string; tenant?: string }) {
  const [{ filter, client, from, to, sql, order }, setSearch] = useAddress()
  const selection = { tenant, filter, client, from, to, sql }
  const found = useInfiniteQuery({
    queryKey: ['stream messages', name, selection, order],
    gcTime: 0,
    refetchOnWindowFocus: false,
    initialPageParam: '',
    queryFn: async ({ pageParam, signal }) => {
      const query = {
        ...selection,
        order: order === 'oldest' ? order : 'newest',
        limit: pageSize,
        cursor: pageParam,
      } as const
      const { text, cursor, cutBefore, cutQoS, aggregated } = await fetchResults(name, query, signal)
      return { entries: sql ? resultsOf(text) : entriesOf(text), cursor, cutBefore, cutQoS, aggregated }
    },
    getNextPageParam: (page) => page.cursor,
  })
  const entries = useMemo(() => found.data?.pages.flatMap((p) => p.entries) ?? [], [found.data])
  const cutBefore = found.data?.pages[0]?.cutBefore
  const aggregated = found.data?.pages[0]?.aggregated
  const search = (wanted: Search) => {
    if (JSON.stringify(wanted) === JSON.stringify({ ...selection, order })) {
      void found.refetch()
    } else {
      setSearch(wanted)
    }
  }
  return (
    <Panel title="Messages" aside={<Export name={name} selection={selection} />}>
      <SearchForm key={JSON.stringify([selection, order])} applied={{ ...selection, order }} search={search} />
      {found.error && (
        <div className="panel-body">
          <RequestError error={found.error} />
        </div>
      )}
      {cutBefore && <p className="panel-body warn">{cutWarning(cutBefore, found.data?.pages[0]?.cutQoS)}</p>}
      {found.isPending && <Loading />}
      {aggregated && <Aggregates key={found.dataUpdatedAt} all={entries} omissions={aggregated} />}
      {!aggregated &&
        entries.length > 0 &&
        (sql ? <Results all={entries} /> : <Entries name={name} tenant={tenant} all={entries} />)}
      {found.isSuccess && entries.length === 0 && (
        <Empty title={found.hasNextPage ? 'No matching message so far' : 'No matching messages'} />
      )}
      {found.data && !aggregated && (entries.length > 0 || found.hasNextPage) && (
        <div className="panel-head muted">
          {plural(entries.length, sql ? 'result' : 'message')} shown
          {found.hasNextPage && (
            <Button busy={found.isFetching} onClick={() => void found.fetchNextPage()}>
              Show more
            </Button>
          )}
        </div>
      )}
    </Panel>
  )
}

type Search = Selection & { order?: string }

function SearchForm({ applied, search }: { applied: Search; search: (wanted: Search) => void }) {
  const [wanted, setWanted] = useState(applied)
  const change = (key: keyof Search, value: string) => setWanted({ ...wanted, [key]: value || undefined })
  return (
    <form
      className="panel-body stack"
      onSubmit={(e) => {
        e.preventDefault()
        search(wanted)
      }}
    >
      <div className="form with-times">
        <Field label="Topic filter">
          <input
            className="mono"
            placeholder="all topics"
            value={wanted.filter ?? ''}
            onChange={(e) => change('filter', e.target.value)}
          />
        </Field>
        <Field label="Publisher">
          <input
            placeholder="any client id"
            value={wanted.client ?? ''}
            onChange={(e) => change('client', e.target.value)}
          />
        </Field>
        <TimeField label="From" value={wanted.from ?? ''} onChange={(time) => change('from', time)} />
        <TimeField label="To" value={wanted.to ?? ''} onChange={(time) => change('to', time)} />
        <Field label="Order">
          <select value={wanted.order ?? ''} onChange={(e) => change('order', e.target.value)}>
            <option value="">Newest first</option>
            <option value="oldest">Oldest first</option>
          </select>
        </Field>
      </div>
      <Field
        label="SQL"
        help={
          <>
            Optional: a statement in the <ManualLink page="flows-sql.md">SQL of flows</ManualLink>, which here can also
            have <ManualLink page="streams-aggregates.md">count, min, max, avg and sum</ManualLink>
          </>
        }
      >
        <textarea
          rows={2}
          spellCheck={false}
          placeholder={'SELECT payload.temp AS temp FROM "#" WHERE temp > 30'}
          value={wanted.sql ?? ''}
          onChange={(e) => change('sql', e.target.value)}
        />
      </Field>
      <div className="tools">
        <Button kind="main" type="submit">
          Search
        </Button>
      </div>
    </form>
  )
}

function Results({ all }: { all: readonly Entry[] }) {
  return (
    <Table label="Results" head={['Time', 'Topic', 'Result', 'Publisher']}>
      {all.map((e, i) => (
        <tr key={i}>
          <td className="unbroken">{dateAndTime(e.time)}</td>
          <td className="mono break">{e.topic}</td>
          {e.error ? (
            <td className="bad break">{e.error}</td>
          ) : (
            <td className="mono break">{JSON.stringify(e.result)}</td>
          )}
          <td className="break">{e.client}</td>
        </tr>
      ))}
    </Table>
  )
}

function Entries({ name, tenant, all }: { name: string; tenant?: string; all: readonly Entry[] }) {
  const [chosen, setChosen] = useState<Came>()
  const messages = useMemo(() => all.map((e) => messageOf(name, e)), [name, all])
  const close = () => setChosen(undefined)
  return (
    <>
      <Table label="Messages" head={['Time', 'Topic', 'Payload', 'Publisher', 'Size']}>
        {messages.map((m, i) => (
          <tr key={i}>
            <td className="unbroken">
              <button type="button" className="entry-time" onClick={() => setChosen(m)}>
                {dateAndTime(m.time)}
              </button>
            </td>
            <td className="mono break">{m.topic}</td>
            <td className="mono break">{previewOf(m.payload)}</td>
            <td className="break">{m.client}</td>
            <td className="unbroken">{bytes(m.size)}</td>
          </tr>
        ))}
      </Table>
      {chosen && (
        <Modal title={chosen.topic} action="Close" wide closes onSubmit={close} onClose={close}>
          <StoredMessage of={chosen} tenant={tenant} />
        </Modal>
      )}
    </>
  )
}
