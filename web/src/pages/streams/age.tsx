import { dateAndTime, secondsSince, span } from '../../format/number'

// Age shows how long ago a time was, and the time itself below the pointer.
export function Age({ of }: { of?: string }) {
  return (
    of && (
      <time dateTime={of} title={dateAndTime(of)}>
        {span(secondsSince(of))} ago
      </time>
    )
  )
}
