import type { ReactNode } from 'react'
import { AlertDialog } from '@base-ui/react/alert-dialog'
import { told } from '../api/client'
import { Button } from './button'
import './overlays.css'

type ConfirmProps = {
  title: string
  children: ReactNode // what will happen
  action: string
  busy?: boolean // something is under way that the button has begun
  error?: unknown
  disabled?: boolean
  onConfirm: () => void
  onClose: () => void
}

// Confirm asks before something that cannot simply be taken back. The safe answer has the focus.
export function Confirm(p: ConfirmProps) {
  return (
    <AlertDialog.Root open onOpenChange={(open) => !open && p.onClose()}>
      <AlertDialog.Portal>
        <AlertDialog.Backdrop className="backdrop" />
        <AlertDialog.Popup className="dialog">
          <AlertDialog.Title>{p.title}</AlertDialog.Title>
          <AlertDialog.Description render={<div />}>{p.children}</AlertDialog.Description>
          {Boolean(p.error) && (
            <p className="bad" role="alert">
              {told(p.error)}
            </p>
          )}
          <div className="dialog-actions">
            <AlertDialog.Close render={<Button />}>Cancel</AlertDialog.Close>
            <Button kind="bad" busy={p.busy} disabled={p.disabled} onClick={p.onConfirm}>
              {p.action}
            </Button>
          </div>
        </AlertDialog.Popup>
      </AlertDialog.Portal>
    </AlertDialog.Root>
  )
}
