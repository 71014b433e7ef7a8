import { useMemo } from 'react'
import { span } from '../format/number'
import { recentTime, timeAt } from '../format/time'
import { lacking } from '../pages/streams/cut'
import { Chart } from '../ui/chart'
import type { Line } from '../ui/chartoptions'
import type { Values } from './buckets'
import { bare } from './fields'
import { restartsOf, useMarks } from './marks'
import { useRange } from './range'
import { linesOf, valueText } from './series'

function noteOf({ series, step, cutBefore, cutQoS, gaps, skipped, partial }: Values, lines: readonly Line[]): string {
  const shading = lines.some((l) => l.band) ? ', shaded from minimum to maximum' : ''
  const method = step > 0 ? `Average over ${span(step)}${shading}` : 'Each message is a point'
  const sentences = [
    series.length === 0 && !partial ? 'No values in this time' : method,
    series.length > lines.length && `${lines.length} of ${series.length} series are drawn: narrow the filter`,
    partial && 'Older values are still being read',
    cutBefore && `The history is complete only from ${recentTime(timeAt(cutBefore))}`,
    gaps &&
      `The stream may have missed ${lacking(cutQoS)} ${gaps.length === 1 ? 'once' : `${gaps.length} times`} in this range`,
    skipped && `Messages that are too large for a chart are left out: ${skipped}`,
  ]
  return sentences.filter(Boolean).join('. ')
}

type Props = { fields: readonly string[]; values: Values; height: number; of?: string }

// ValueChart draws fields of a topic, or of the topics of a filter. of names that if the page has several.
export function ValueChart({ fields, values, height, of }: Props) {
  const { marks } = useMarks({ forValues: true })
  const { zoom } = useRange()
  const { times, lines } = useMemo(
    () => linesOf(values.series, fields, restartsOf(marks), values.step, values.gaps),
    [values, fields, marks],
  )
  const names = fields.map((field) => (field === bare ? 'the payload' : field)).join(', ')
  return (
    <Chart
      label={of ? `Values of ${names} in ${of}` : `Values of ${names}`}
      times={times}
      lines={lines}
      period={values.period}
      marks={marks}
      format={valueText}
      height={height}
      note={noteOf(values, lines)}
      onZoom={zoom}
      free
      dated
    />
  )
}
