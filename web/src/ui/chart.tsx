import { useEffect, useRef, useState } from 'react'
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { useDark } from '../app/theme'
import { recentTime } from '../format/time'
import './chart.css'

export type Line = {
  name: string
  colour: 'accent' | 'out' | 'ok' | 'warn' | 'bad' | 'faint'
  values: readonly (number | null)[] // null is a gap
}

type Props = {
  times: readonly number[] // seconds since 1970
  lines: readonly Line[]
  format: (n: number) => string
  height?: number
  label: string
  free?: boolean // the scale need not begin at zero, as for temperatures
  dated?: boolean // the newest value may be old, so the heading has its time
}

const colourOf = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name).trim()

// resolved returns a colour that a canvas understands: it knows no light-dark().
function resolved(name: string): string {
  const probe = document.createElement('i')
  probe.style.color = `var(--${name})`
  document.body.append(probe)
  const colour = getComputedStyle(probe).color
  probe.remove()
  return colour
}

// labelOf returns the time below a chart whose labels are so many seconds apart.
function labelOf(time: number, apart: number): string {
  const at = new Date(time * 1000)
  if (apart >= 86_400) {
    return at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })
  }
  return at.toLocaleTimeString('en-GB', apart < 60 ? {} : { hour: '2-digit', minute: '2-digit' })
}

function options(p: Props, width: number, onHover: (index: number | undefined) => void): uPlot.Options {
  const text = resolved('faint')
  const grid = { stroke: resolved('line'), width: 1 }
  const font = `11px ${colourOf('--sans')}`
  return {
    width,
    height: p.height ?? 150,
    legend: { show: false },
    cursor: { sync: { key: 'time' }, y: false, points: { size: 6 }, drag: { x: false, y: false } },
    scales: {
      y: {
        range: (_, min, max) => {
          if (!p.free && p.format(Math.max(max / 4, 1e-9)).startsWith('<')) {
            return [0, 0.2] // smaller rates have no label of their own
          }
          const room = 0.1 * Math.max(max - (p.free ? min : 0), 1e-9)
          return [p.free ? min - room : 0, max + room]
        },
      },
    },
    axes: [
      {
        stroke: text,
        font,
        grid: { show: false },
        ticks: { show: false },
        size: 28,
        gap: 6,
        space: 80,
        incrs: [1, 5, 10, 30, 60, 300, 900, 3600, 10_800, 21_600, 86_400, 5 * 86_400],
        values: (_, splits, _axis, _space, apart) => splits.map((s) => labelOf(s, apart)),
      },
      {
        stroke: text,
        font,
        grid,
        ticks: { show: false },
        size: 52,
        gap: 6,
        space: 44,
        values: (_, splits) => splits.map(p.format).map((label, i, all) => (label === all[i - 1] ? '' : label)),
      },
    ],
    series: [
      {},
      ...p.lines.map((l) => ({
        stroke: resolved(l.colour),
        width: 1.5,
        points: { show: false },
        spanGaps: false,
      })),
    ],
    hooks: { setCursor: [(u) => onHover(u.cursor.idx ?? undefined)] },
  }
}

// Chart draws lines over time, from zero. Gaps stay gaps. The heading has the numbers of the moment
// below the pointer, or the newest ones.
export function Chart(p: Props) {
  const place = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | undefined>(undefined)
  const [hovered, setHovered] = useState<number | undefined>()
  const dark = useDark()
  const shape = p.lines.map((l) => l.name + l.colour).join()
  const newest = useRef(p)
  useEffect(() => {
    newest.current = p
  })
  useEffect(() => {
    const box = place.current
    if (!box) {
      return
    }
    const now = newest.current
    const u = new uPlot(options(now, box.clientWidth, setHovered), dataOf(now), box)
    plot.current = u
    const resize = new ResizeObserver(() => u.setSize({ width: box.clientWidth, height: now.height ?? 150 }))
    resize.observe(box)
    return () => {
      resize.disconnect()
      u.destroy()
      plot.current = undefined
    }
  }, [shape, dark])
  useEffect(() => plot.current?.setData(dataOf(newest.current)), [p.times, p.lines])

  const [times, ...values] = dataOf(p)
  const at = hovered ?? times.length - 1
  const time = times[at]
  return (
    <figure className="chart" aria-label={p.label}>
      <figcaption>
        {p.lines.map((l, i) => {
          const value = values[i]?.[at]
          return (
            <span key={l.name}>
              <i className={`key ${l.colour}`} />
              {l.name} <b>{value === null || value === undefined ? '–' : p.format(value)}</b>
            </span>
          )
        })}
        <span className="when">
          {time === undefined || (hovered === undefined && !p.dated)
            ? 'now'
            : recentTime(new Date(time * 1000).toISOString())}
        </span>
      </figcaption>
      <div ref={place} className="plot" aria-hidden />
    </figure>
  )
}

const shortest = 60 // points

// dataOf leaves out the time before the first number, such as that before the start of the broker.
function dataOf(p: Props): uPlot.AlignedData {
  const first = p.times.findIndex((_, i) => p.lines.some((l) => typeof l.values[i] === 'number'))
  const from = Math.max(0, Math.min(first, p.times.length - shortest))
  return [p.times.slice(from), ...p.lines.map((l) => l.values.slice(from))]
}
