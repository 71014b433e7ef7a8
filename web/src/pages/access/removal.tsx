import type { Schemas } from '../../api/client'
import { say, sayError } from '../../ui/toast'

// RemovalEffects says, before a user is deleted, what ends with it.
export function RemovalEffects() {
  return (
    <p>
      The user can no longer connect. Its sessions end with their queued messages and delayed wills, and its delayed
      messages are cancelled. Retained messages and streams stay.
    </p>
  )
}

// sayEnded tells what has ended with a deleted user.
export function sayEnded(user: string, { sessions, delayed, incomplete }: Schemas['Ended']) {
  say(`${user} is deleted. Sessions ended: ${sessions}. Delayed messages cancelled: ${delayed}.`)
  if (incomplete) {
    sayError(new Error(`More may be left: ${incomplete}. Delete the user again on the command line.`))
  }
}
