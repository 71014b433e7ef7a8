import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'

type Props = { label: string; title: string; children: string; remove: () => Promise<unknown> }

// Remove is a button that asks before it deletes something.
export function Remove({ label, title, children, remove }: Props) {
  const [asking, setAsking] = useState(false)
  const act = useMutation({ mutationFn: remove, onSuccess: () => setAsking(false) })
  return (
    <>
      <Button kind="quiet" onClick={() => setAsking(true)}>
        {label}
      </Button>
      {asking && (
        <Confirm
          title={title}
          action="Delete"
          busy={act.isPending}
          error={act.error}
          onConfirm={() => act.mutate()}
          onClose={() => setAsking(false)}
        >
          <p>{children}</p>
        </Confirm>
      )}
    </>
  )
}
