import { useMutation } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { dateAndTime, plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { ManualLink } from '../../ui/manuallink'
import { Panel } from '../../ui/panel'
import { RequestError } from '../../ui/requesterror'
import { TimeField } from '../../ui/timefield'
import { cutWarning } from '../streams/cut'
import { useReadableStreams } from '../streams/queries'
import { Steps } from './steps'
import { addAnswer, failuresOf, verdictOf, type Tally } from './tally'

type Statement = { sql: string; profile: 'emqx' | 'aws' | undefined }
type Range = Schemas['DryRunRange']

const periods = {
  '-1h': 'the last hour',
  '-1d': 'the last day',
  '-7d': 'the last week',
  '-30d': 'the last 30 days',
  chosen: 'a range of your choice',
}
type Period = keyof typeof periods
type Request = { statement: Statement; range: Range; period: Period }

// useRangeRun runs a statement on a range, part by part, until the end or until it is stopped.
function useRangeRun() {
  const [tally, setTally] = useState<Tally>()
  const stopped = useRef(false)
  const stop = () => {
    stopped.current = true
  }
  useEffect(() => stop, [])
  const run = useMutation({
    onMutate: () => {
      stopped.current = false
      setTally(undefined)
    },
    mutationFn: async ({ statement, range }: Request) => {
      let sum: Tally | undefined
      do {
        const rest = { ...range, stream: sum?.stream ?? range.stream, cursor: sum?.next }
        const answer = await body(api.POST('/api/v1/flow-sql/try', { body: { ...statement, range: rest } }))
        sum = answer.range && addAnswer(sum, answer.range, answer.items)
        setTally(sum)
      } while (sum?.next && !stopped.current)
    },
  })
  return { run, tally, stop }
}

// RangeRun tries a statement on the messages that a stream has kept.
export function RangeRun({ sql, profile }: Statement) {
  const streams = useReadableStreams()
  const [period, setPeriod] = useState<Period>('-7d')
  const [range, setRange] = useState<Range>({})
  const { run, tally, stop } = useRangeRun()
  const change = (key: keyof Range, value: string) => setRange({ ...range, [key]: value || undefined })
  const start = () =>
    run.mutate({
      statement: { sql, profile },
      period,
      range: period === 'chosen' ? range : { stream: range.stream, from: period },
    })
  if (streams.length === 0) {
    return (
      <p className="muted">
        With a <ManualLink page="guides/history.md">history</ManualLink>, you can also test a flow with earlier
        messages.
      </p>
    )
  }
  const tried = run.variables
  return (
    <Panel title="Dry run on earlier messages" aside={<span className="muted">nothing is sent</span>}>
      <div className="panel-body stack">
        <div className="form with-times">
          <Field label="Stream">
            <select value={range.stream ?? ''} onChange={(e) => change('stream', e.target.value)}>
              <option value="">one that covers FROM</option>
              {streams.map((s) => (
                <option key={s.name}>{s.name}</option>
              ))}
            </select>
          </Field>
          <Field label="Period">
            <select value={period} onChange={(e) => setPeriod(e.target.value as Period)}>
              {Object.entries(periods).map(([value, text]) => (
                <option key={value} value={value}>
                  {text}
                </option>
              ))}
            </select>
          </Field>
          {period === 'chosen' && (
            <TimeField label="From" value={range.from ?? ''} onChange={(time) => change('from', time)} />
          )}
          {period === 'chosen' && (
            <TimeField label="To" value={range.to ?? ''} onChange={(time) => change('to', time)} />
          )}
        </div>
        <div className="tools">
          <Button busy={run.isPending} onClick={start}>
            Test with earlier messages
          </Button>
          {run.isPending && (
            <Button kind="quiet" onClick={stop}>
              Stop
            </Button>
          )}
        </div>
        {run.error && <RequestError error={run.error} />}
        {tally && tried && (
          <Verdict
            of={tally}
            period={tried.period}
            outdated={tried.statement.sql !== sql || tried.statement.profile !== profile}
          />
        )}
      </div>
      {tally && tally.steps.length > 0 && <Steps label="Results for earlier messages" all={tally.steps} error={null} />}
    </Panel>
  )
}

function Verdict({ of: t, period, outdated }: { of: Tally; period: Period; outdated: boolean }) {
  return (
    <div role="status">
      <p>
        <b>{verdictOf(t, period === 'chosen' ? 'in this range' : `in ${periods[period]}`)}</b>{' '}
        <span className="bad">{failuresOf(t)}</span>
      </p>
      {t.first && t.last && (
        <p className="muted break">
          It has read {plural(t.read, 'message')} of the stream {t.stream}, from {dateAndTime(t.first)} to{' '}
          {dateAndTime(t.last)}.
          {t.passed + t.failed > t.steps.length && ` These are the first ${t.steps.length} with a result or an error.`}
        </p>
      )}
      {t.cut_before && <p className="warn">{cutWarning(t.cut_before)}</p>}
      {outdated && <p className="warn">The statement has changed since this test.</p>}
    </div>
  )
}
