import { dayOf, plural } from '../../format/number'

const soon = 30 // days

const daysTo = (date: string) => Math.floor((Date.parse(date) - Date.now()) / 86400000)

export function CertificateEnd({ of: date }: { of: string }) {
  const days = daysTo(date)
  return (
    <span className={days < 0 ? 'bad' : days < soon ? 'warn' : 'muted'}>
      {dayOf(date)}, {days < 0 ? 'expired' : `in ${plural(days, 'day')}`}
    </span>
  )
}
