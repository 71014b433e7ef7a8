import { useEffect, useRef, useState, type ReactNode } from 'react'
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { useDark } from '../app/theme'
import { recentTime } from '../format/time'
import { byImportance, dataOf, defaultHeight, optionsOf, type Drawing, type Mark, type Value } from './chartoptions'
import { zoomByDragging } from './chartzoom'
import './chart.css'

export type ChartProps = Drawing & {
  label: string
  note?: ReactNode // how the numbers were computed, or why there are none
  dated?: boolean // the newest value may be old, so the heading has its time
  newest?: string // the time that the newest value is about, if that is not now
  summed?: boolean // the values are counts, so the heading has their sums
  onZoom?: (from: number, to: number) => void
}

// Pointed is what is below the pointer.
type Pointed = { index: number; marks: readonly Mark[] }

const markReach = 10 // pixels
const marksInTip = 3

function pointedAt(u: uPlot, marks: readonly Mark[] = []): Pointed | undefined {
  const { idx, left = -1 } = u.cursor
  if (typeof idx !== 'number' || left < 0) {
    return undefined
  }
  const isOwnPointer = u.over.matches(':hover') // The other charts of the page follow it.
  const near = marks.filter((m) => isOwnPointer && Math.abs(u.valToPos(m.time, 'x') - left) <= markReach)
  return { index: idx, marks: byImportance(near) }
}

// usePlot draws into an element, and returns what is below the pointer.
function usePlot(place: React.RefObject<HTMLDivElement | null>, p: ChartProps): Pointed | undefined {
  const plot = useRef<uPlot | undefined>(undefined)
  const [pointed, setPointed] = useState<Pointed>()
  const dark = useDark()
  const shape = JSON.stringify(p.lines.map((l) => [l.colour, l.dashed, l.filled, l.stepped, l.right, Boolean(l.band)]))
  const newest = useRef(p)
  useEffect(() => {
    newest.current = p
  })
  useEffect(() => {
    const box = place.current
    if (!box) {
      return
    }
    const options = optionsOf(
      () => newest.current,
      box.clientWidth,
      (u) => setPointed(pointedAt(u, newest.current.marks)),
    )
    const u = new uPlot(options, dataOf(newest.current), box)
    plot.current = u
    if (newest.current.onZoom) {
      zoomByDragging(u, (from, to) => newest.current.onZoom?.(from, to))
    }
    const resize = new ResizeObserver(() => u.setSize({ width: box.clientWidth, height: options.height }))
    resize.observe(box)
    return () => {
      resize.disconnect()
      u.destroy()
      plot.current = undefined
    }
  }, [place, shape, dark])
  useEffect(() => plot.current?.setData(dataOf(newest.current)), [p.times, p.lines, p.marks])
  return pointed
}

// The newest points of a live chart may still be empty. So many are skipped.
const unfinished = 2

// valueOf returns the number of a line at an index, or its newest number.
function valueOf(values: readonly Value[], index: number | undefined, dated = false): Value {
  if (index !== undefined) {
    return values.findLast((v, i) => i <= index && v !== undefined)
  }
  return values.slice(dated ? 0 : -1 - unfinished).findLast((v) => typeof v === 'number')
}

const sumOf = (values: readonly Value[]) => values.reduce<number>((sum, v) => sum + (v ?? 0), 0)

const momentOf = (seconds: number) => recentTime(new Date(seconds * 1000).toISOString())

// Chart draws lines over time. Gaps stay gaps. The heading has the numbers of the moment below the
// pointer, or else the newest ones or the sums.
export function Chart(p: ChartProps) {
  const place = useRef<HTMLDivElement>(null)
  const pointed = usePlot(place, p)
  const time = p.times[pointed?.index ?? p.times.length - 1]
  const marks = pointed?.marks ?? []
  const showsSums = p.summed && !pointed
  const moment = time !== undefined && (pointed || p.dated ? momentOf(time) : (p.newest ?? 'now'))
  return (
    <figure className={p.lines.length > 3 ? 'chart crowded' : 'chart'} aria-label={p.label}>
      <figcaption>
        {p.lines.map((l, i) => {
          const values = pointed ? l.values : (l.latest ?? l.values)
          const value = showsSums ? sumOf(values) : valueOf(values, pointed?.index, p.dated)
          return (
            <span key={i} className="break">
              <i className={`key ${l.colour} ${l.dashed ? 'dashed' : ''}`} />
              {l.name} <b>{typeof value === 'number' ? p.format(value) : '–'}</b>
              {l.right && <span className="faint"> right axis</span>}
            </span>
          )
        })}
        {moment && <span className="when">{showsSums ? 'in this range' : moment}</span>}
      </figcaption>
      <div className="plot-frame" aria-hidden>
        <div
          ref={place}
          className={p.onZoom ? 'plot zoomable' : 'plot'}
          style={{ height: p.height ?? defaultHeight }}
        />
        {marks.length > 0 && (
          <div className="mark-tip break">
            {marks.slice(0, marksInTip).map((m, i) => (
              <p key={i}>
                <span className="muted">{momentOf(m.time)}</span> {m.text}
              </p>
            ))}
            {marks.length > marksInTip && <p className="muted">and {marks.length - marksInTip} more</p>}
          </div>
        )}
      </div>
      {p.note && <p className="chart-note">{p.note}</p>}
    </figure>
  )
}
