import { dayOf, timeOfDay } from './number'

// toLocalTime returns a time as the value of a datetime-local input, or '' if the text is no time.
export function toLocalTime(time: string): string {
  const date = new Date(time)
  if (Number.isNaN(date.getTime())) {
    return ''
  }
  return new Date(date.getTime() - 60_000 * date.getTimezoneOffset()).toISOString().slice(0, 19)
}

// fromLocalTime returns the value of a datetime-local input in the form of RFC 3339, or ''.
export function fromLocalTime(text: string): string {
  const date = new Date(text)
  return Number.isNaN(date.getTime()) ? '' : date.toISOString()
}

// timeAt returns seconds since 1970 in the form of RFC 3339.
export const timeAt = (seconds: number): string => new Date(seconds * 1000).toISOString()

const dayAndMonth = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })

// recentTime returns the time of day, with the day in front unless it is today.
export function recentTime(time: string, now = new Date()): string {
  const today = dayOf(time) === dayOf(now.toISOString())
  return today ? timeOfDay(time) : `${dayAndMonth.format(new Date(time))} ${timeOfDay(time)}`
}
