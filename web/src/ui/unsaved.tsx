import { useBlocker } from '@tanstack/react-router'
import { Confirm } from './confirm'

// Unsaved asks before somebody leaves a page with edits.
export function Unsaved({ when }: { when: () => boolean }) {
  const leaving = useBlocker({ shouldBlockFn: when, enableBeforeUnload: when, withResolver: true })
  return (
    leaving.status === 'blocked' && (
      <Confirm title="Discard your changes?" action="Discard" onConfirm={leaving.proceed} onClose={leaving.reset}>
        <p>They are not saved.</p>
      </Confirm>
    )
  )
}
