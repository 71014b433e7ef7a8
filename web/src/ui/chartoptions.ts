import uPlot from 'uplot'

// Value is a number of a line. null is a gap, and undefined a time at which only other lines have a point.
export type Value = number | null | undefined

const palette = ['accent', 'out', 'violet', 'ok', 'pink', 'blue', 'warn', 'faint'] as const

export type Line = {
  name: string
  colour: (typeof palette)[number]
  dashed?: boolean
  filled?: boolean // down to zero, so that it stays visible below an equal line
  stepped?: boolean // each value holds until the next, as the state of a switch does
  right?: boolean // it has the axis on the right
  values: readonly Value[]
  latest?: readonly Value[] // The heading takes its newest number from these, and not from values.
  band?: { low: readonly Value[]; high: readonly Value[] } // shaded around the line
}

// maxLines is how many lines lookOf tells apart.
export const maxLines = 2 * palette.length

export const lookOf = (index: number): Pick<Line, 'colour' | 'dashed'> => ({
  colour: palette[index % palette.length] ?? 'accent',
  dashed: index >= palette.length,
})

// A Mark is something that happened at one time. The title stands beside its line.
export type Mark = {
  time: number
  title: string
  text: string
  colour: 'faint' | 'warn' | 'bad'
  isCause?: boolean // it may explain the marks around it
}

// Drawing is what a chart shows. All times are seconds since 1970.
export type Drawing = {
  times: readonly number[]
  lines: readonly Line[]
  format: (n: number) => string
  period?: readonly [from: number, to: number] // by default that of the times
  marks?: readonly Mark[]
  height?: number
  free?: boolean // the scale need not begin at zero, as for temperatures
}

export const defaultHeight = 150
const fontSize = 11

// resolved returns a colour that a canvas understands: it knows no light-dark().
function resolved(name: string): string {
  const probe = document.createElement('i')
  probe.style.color = `var(--${name})`
  document.body.append(probe)
  const colour = getComputedStyle(probe).color
  probe.remove()
  return colour
}

const translucent = (rgb: string) => rgb.replace('rgb(', 'rgba(').replace(')', ', 0.16)')

const fontOf = (size: number) => `${size}px ${getComputedStyle(document.documentElement).getPropertyValue('--sans')}`

// labelOf returns the time below a chart whose labels are so many seconds apart.
function labelOf(time: number, apart: number): string {
  const at = new Date(time * 1000)
  const isMidnight = at.getHours() === 0 && at.getMinutes() === 0
  if (apart >= 86_400 || (apart >= 3600 && isMidnight)) {
    return at.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })
  }
  return at.toLocaleTimeString('en-GB', apart < 60 ? {} : { hour: '2-digit', minute: '2-digit' })
}

function periodOf({ period, times }: Drawing): [number, number] {
  if (period) {
    return [...period]
  }
  const last = times.at(-1) ?? Date.now() / 1000
  const first = times[0] ?? last
  return first < last ? [first, last] : [last - 30, last + 30]
}

// uPlot adds a step to each tick until it reaches the end of the axis. That never ends if the step is
// lost in rounding. So values count as equal unless they differ by this part of their size.
const leastDifference = 1e-12

// An axis ends near this value at the latest, so that its length is finite.
const largestValue = 1e300

const bounded = (n: number) => Math.min(Math.max(n, -largestValue), largestValue)

// scaleOf returns the ends of an axis. Its bounds are null if there are no numbers.
function scaleOf(least: number | null, most: number | null, free = false): [number, number] {
  if (least === null || most === null) {
    return [0, 1]
  }
  const min = bounded(least)
  const max = bounded(most)
  if (!free) {
    return [0, max > 0 ? 1.15 * max : 1]
  }
  const differ = max - min > leastDifference * Math.abs(max)
  const room = differ ? 0.15 * (max - min) : Math.max(0.05 * Math.abs(max), 0.5)
  return [min - room, max + room]
}

// lonePoints returns the indexes of the numbers that have a gap on both sides, and so no line.
export function lonePoints(values: ArrayLike<Value>): number[] {
  const own = Array.from(values, (value, index) => ({ value, index })).filter((p) => p.value !== undefined)
  const isNumber = (i: number) => typeof own[i]?.value === 'number'
  return own.filter((_, i) => isNumber(i) && !isNumber(i - 1) && !isNumber(i + 1)).map((p) => p.index)
}

const urgencies = { bad: 2, warn: 1, faint: 0 }

// byImportance sorts marks: causes first, and then the more urgent ones.
export function byImportance(marks: readonly Mark[]): Mark[] {
  const causeOf = (m: Mark) => (m.isCause ? 1 : 0)
  return [...marks].sort((a, b) => causeOf(b) - causeOf(a) || urgencies[b.colour] - urgencies[a.colour])
}

// drawMarks draws a line and a title for each mark. Where two would overlap, the more important one stays.
function drawMarks(u: uPlot, marks: readonly Mark[], colours: Record<Mark['colour'], string>) {
  const { ctx, bbox } = u
  const pixel = uPlot.pxRatio
  const lines: number[] = []
  const titles: { left: number; right: number }[] = []
  ctx.save()
  ctx.font = fontOf(fontSize * pixel)
  ctx.textAlign = 'left'
  ctx.textBaseline = 'bottom'
  ctx.lineWidth = pixel
  ctx.setLineDash([3 * pixel, 3 * pixel])
  for (const m of byImportance(marks)) {
    const x = Math.round(u.valToPos(m.time, 'x', true))
    if (x < bbox.left || x > bbox.left + bbox.width || lines.some((other) => Math.abs(other - x) < 4 * pixel)) {
      continue
    }
    lines.push(x)
    ctx.strokeStyle = colours[m.colour]
    ctx.fillStyle = colours[m.colour]
    ctx.beginPath()
    ctx.moveTo(x, bbox.top)
    ctx.lineTo(x, bbox.top + bbox.height)
    ctx.stroke()
    const width = ctx.measureText(m.title).width
    const left = Math.max(0, Math.min(x - width / 2, ctx.canvas.width - width))
    const right = left + width + 6 * pixel
    if (titles.every((other) => right <= other.left || other.right <= left)) {
      ctx.fillText(m.title, left, bbox.top - pixel)
      titles.push({ left, right })
    }
  }
  ctx.restore()
}

// dataOf returns the times, the values of each line, and then the upper and lower edge of each band.
export function dataOf({ times, lines }: Drawing): uPlot.AlignedData {
  const edges = lines.flatMap((l) => (l.band ? [l.band.high, l.band.low] : []))
  return [[...times], ...[...lines.map((l) => l.values), ...edges].map((values) => [...values])]
}

const scaleNameOf = (l: Line) => (l.right ? 'right' : 'y')

function seriesOf(lines: readonly Line[]): Pick<uPlot.Options, 'series' | 'bands'> {
  const series: uPlot.Series[] = [{}]
  for (const l of lines) {
    const stroke = resolved(l.colour)
    series.push({
      stroke,
      scale: scaleNameOf(l),
      width: 1.5,
      ...(l.stepped && { paths: uPlot.paths.stepped?.({ align: 1 }) }),
      fill: l.filled ? translucent(stroke) : undefined,
      dash: l.dashed ? [5 * uPlot.pxRatio, 3 * uPlot.pxRatio] : undefined,
      points: { show: false, size: 4, fill: stroke, filter: (u, i) => lonePoints(u.data[i] ?? []) },
    })
  }
  const bands: uPlot.Band[] = []
  for (const l of lines.filter((l) => l.band)) {
    bands.push({ series: [series.length, series.length + 1], fill: translucent(resolved(l.colour)) })
    const edge = { scale: scaleNameOf(l), stroke: 'transparent', points: { show: false } }
    series.push({ ...edge }, { ...edge })
  }
  return { series, bands }
}

function axesOf(current: () => Drawing): uPlot.Axis[] {
  const common = { stroke: resolved('faint'), font: fontOf(fontSize), ticks: { show: false }, gap: 6 }
  const time: uPlot.Axis = {
    ...common,
    grid: { show: false },
    size: 28,
    space: 70,
    incrs: [
      1,
      5,
      10,
      30,
      60,
      120,
      300,
      900,
      1800,
      3600,
      ...[3, 6, 12, 24, 48, 120, 240, 720, 2160].map((h) => h * 3600),
    ],
    values: (_, splits, _axis, _space, apart) => splits.map((s) => labelOf(s, apart)),
  }
  const left: uPlot.Axis = {
    ...common,
    grid: { stroke: resolved('line'), width: 1 },
    // uPlot asks for a first size before it has the labels.
    size: (_, labels: string[] | null) => Math.max(40, ...(labels ?? []).map((label) => 12 + 7 * label.length)),
    space: 22,
    values: (_, splits) => splits.map(current().format).map((label, i, all) => (label === all[i - 1] ? '' : label)),
  }
  // eslint-disable-next-line @typescript-eslint/no-unsafe-enum-assignment -- uPlot has no enum at run time.
  const right: uPlot.Axis = { ...left, scale: 'right', side: 1, grid: { show: false } }
  return current().lines.some((l) => l.right) ? [time, left, right] : [time, left]
}

// optionsOf returns the options of a plot for the present lines. The plot calls current for all
// that may change while it exists.
export function optionsOf(current: () => Drawing, width: number, onPoint: (u: uPlot) => void): uPlot.Options {
  const markColours = { faint: resolved('faint'), warn: resolved('warn'), bad: resolved('bad') }
  const range: uPlot.Range.Function = (_, min, max) => scaleOf(min, max, current().free)
  return {
    width,
    height: current().height ?? defaultHeight,
    padding: [fontSize + 5, current().lines.some((l) => l.right) ? 0 : 16, null, null],
    legend: { show: false },
    cursor: {
      sync: { key: 'time' },
      y: false,
      points: { size: 6 },
      drag: { x: false, y: false },
      bind: { mousedown: () => null, dblclick: () => null }, // zoomByDragging also works with a finger.
    },
    scales: { x: { range: () => periodOf(current()) }, y: { range }, right: { range } },
    axes: axesOf(current),
    ...seriesOf(current().lines),
    hooks: { setCursor: [onPoint], draw: [(u) => drawMarks(u, current().marks ?? [], markColours)] },
  }
}
