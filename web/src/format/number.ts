// Numbers and times as the console shows them.

const groups = new Intl.NumberFormat('en-US')

// exact returns all digits: 10,000.
export function exact(n: number): string {
  return groups.format(n)
}

function scaled(n: number, base: number, units: readonly string[]): string {
  let unit = 0
  while (Math.abs(n) >= base && unit < units.length - 1) {
    n /= base
    unit++
  }
  const digits = unit > 0 && Math.abs(n) < 100 ? 1 : 0
  return n.toFixed(digits).replace(/\.0$/, '') + (units[unit] ?? '')
}

// short returns about three digits: 93.3k, 1.2M.
export function short(n: number): string {
  return scaled(n, 1000, ['', 'k', 'M', 'G', 'T'])
}

// rate returns how often something happens in a second. Below 10 it has one digit more.
export function rate(n: number): string {
  if (n > 0 && n < 0.05) {
    return '<0.1'
  }
  return n < 10 ? n.toFixed(1).replace(/\.0$/, '') : short(n)
}

export function bytes(n: number): string {
  return scaled(n, 1000, [' B', ' kB', ' MB', ' GB', ' TB'])
}

const steps = [
  [86_400, 'd'],
  [3600, 'h'],
  [60, 'min'],
  [1, 's'],
] as const

// span returns a duration in one unit: 47 min, 29 h, 8 d.
export function span(seconds: number): string {
  for (const [length, unit] of steps) {
    if (seconds >= length * (unit === 'd' ? 2 : 1)) {
      return `${Math.floor(seconds / length)} ${unit}`
    }
  }
  return '0 s'
}

// brief returns a short duration, given in seconds: 0.4 ms, 12 ms, 1.5 s.
export function brief(seconds: number): string {
  if (seconds === 0) {
    return '0'
  }
  if (seconds >= 1) {
    return `${seconds.toFixed(1)} s`
  }
  const ms = seconds * 1000
  return ms >= 10 ? `${ms.toFixed(0)} ms` : `${ms.toFixed(1)} ms`
}

export function secondsSince(date: string | undefined, now = Date.now()): number {
  return date ? Math.max(0, (now - Date.parse(date)) / 1000) : 0
}

const clock = new Intl.DateTimeFormat('en-GB', {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
})
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })
const whole = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' })

export const timeOfDay = (date: string) => clock.format(new Date(date))
export const dayOf = (date: string) => day.format(new Date(date))
export const dateAndTime = (date: string) => whole.format(new Date(date))

// plural returns "1 client", "2 clients".
export function plural(n: number, one: string, many = one + 's'): string {
  return `${exact(n)} ${n === 1 ? one : many}`
}
