import { useMemo } from 'react'
import { useMay, useMayEverywhere } from '../../app/session'
import { useAddress } from '../../app/where'
import { useBuckets, useWeekAhead, type Values } from '../../charts/buckets'
import { BucketsError } from '../../charts/bucketserror'
import { fieldsIn, fieldsText, maxFields, nameOf, rankedFields, type Reading } from '../../charts/fields'
import { MarkList } from '../../charts/marklist'
import { usePinning, usePins } from '../../charts/pins'
import { periodOf, useRange, type Range } from '../../charts/range'
import { RangePicker, ZoomBar } from '../../charts/rangepicker'
import { readingsOf, tooLargeNote, whyNoChart, type Parsed } from '../../charts/readings'
import { seriesOf } from '../../charts/series'
import { ValueChart } from '../../charts/valuechart'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { branchOf } from '../streams/filters'
import { KeepHistory } from '../streams/keephistory'
import { covering, useSources } from '../streams/queries'
import type { Came } from './messages'

const offeredFields = 20

// valuesOnPage returns the values of the messages that the page has.
function valuesOnPage(readings: readonly Reading[], fields: readonly string[], range: Range | undefined): Values {
  const period = range && periodOf(range, Math.max(Date.now() / 1000, readings.at(-1)?.time ?? 0))
  const within = period ? readings.filter((r) => period[0] <= r.time && r.time <= period[1]) : readings
  return { series: seriesOf(within, fields), period, step: 0 }
}

// Numbers draws the numbers in the messages of a topic or a filter, or says why it cannot. The
// messages come the newest first.
export function Numbers({ filter, all }: { filter: string; all: readonly Came[] }) {
  const readings = useMemo(() => readingsOf(all), [all])
  const ranked = useMemo(() => rankedFields(readings), [readings])
  const mayRead = useMay('payloads:read')
  const [search] = useAddress()
  const chosen = fieldsIn(search.fields).filter((field) => ranked.includes(field))
  const fields = chosen.length > 0 ? chosen.slice(0, maxFields) : ranked.slice(0, 1)
  if (fields.length === 0) {
    return mayRead && all.length > 0 && <p className="chart-note no-chart">{whyNoChart(readings)}</p>
  }
  const offered = [...new Set([...ranked.slice(0, offeredFields), ...fields])].sort()
  return <NumbersChart filter={filter} readings={readings} fields={fields} offered={offered} />
}

type ChartProps = { filter: string; readings: readonly Parsed[]; fields: string[]; offered: string[] }

function NumbersChart({ filter, readings, fields, offered }: ChartProps) {
  const { range } = useRange()
  const streams = useSources(filter)
  const isKept = useMay('payloads:read') && covering(streams ?? [], filter).length > 0
  const mayPin = useMayEverywhere('config:write')
  const buckets = useBuckets(filter, fields, isKept ? range : undefined)
  const isDrawn = isKept && buckets.isSuccess && !buckets.isPlaceholderData && !buckets.data?.partial
  useWeekAhead(filter, fields, isDrawn ? range : undefined)
  const values = buckets.data ?? valuesOnPage(readings, fields, range)
  const hasFailed = buckets.isError && !buckets.data
  const hasTooLarge = readings.some((r) => r.tooLarge.some((field) => fields.includes(field)))
  return (
    <div className="numbers">
      {!hasFailed && (
        <>
          <ValueChart fields={fields} values={values} height={170} />
          <MarkList forValues period={values.period ?? [readings[0]?.time ?? 0, readings.at(-1)?.time ?? 0]} />
        </>
      )}
      <div className="chart-tools">
        {buckets.error && <BucketsError error={buckets.error} />}
        {hasTooLarge && <p className="chart-note">{tooLargeNote}</p>}
        <RangePicker latest />
        <ZoomBar />
        <div className="tools">
          {offered.length > 1 && <FieldChips offered={offered} fields={fields} />}
          {isKept && mayPin && <PinButton filter={filter} fields={fields} />}
        </div>
        {streams && !isKept && (
          <div className="tools muted">
            <KeepHistory filter={branchOf(filter)}>Keep history</KeepHistory>
            to see earlier values{mayPin && ', and to pin this chart'}.
          </div>
        )}
      </div>
    </div>
  )
}

// FieldChips adds fields to the chart and removes them. One always stays.
function FieldChips({ offered, fields }: { offered: readonly string[]; fields: readonly string[] }) {
  const [, setSearch] = useAddress()
  const toggle = (field: string) => {
    const next = fields.includes(field) ? fields.filter((f) => f !== field) : [...fields, field]
    setSearch({ fields: fieldsText(next.length > 0 ? next.slice(-maxFields) : fields) })
  }
  return (
    <div className="tools ranges" role="group" aria-label="Fields">
      {offered.map((field) => (
        <Chip key={field} on={fields.includes(field)} onClick={() => toggle(field)}>
          {nameOf(field)}
        </Chip>
      ))}
    </div>
  )
}

function PinButton({ filter, fields }: { filter: string; fields: string[] }) {
  const pinned = usePins().data?.find((p) => p.filter === filter && fieldsText(p.fields ?? []) === fieldsText(fields))
  const { pin, unpin, busy } = usePinning()
  return (
    <Button className="right" busy={busy} onClick={() => (pinned ? unpin(pinned) : pin({ filter, fields }))}>
      {pinned ? 'Unpin from Overview' : 'Pin to Overview'}
    </Button>
  )
}
