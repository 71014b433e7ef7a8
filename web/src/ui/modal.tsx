import type { ReactNode } from 'react'
import { Dialog } from '@base-ui/react/dialog'
import { Button } from './button'
import { RequestError } from './requesterror'
import './overlays.css'

type ModalProps = {
  title: string
  action: string
  busy?: boolean // something is under way that the button has begun
  error?: unknown
  wide?: boolean
  closes?: boolean // the action only closes the dialog, and nothing is left to cancel
  onSubmit: () => void
  onClose: () => void
  children: ReactNode // what will happen
}

// Modal is a form in a dialog.
export function Modal(p: ModalProps) {
  return (
    <Dialog.Root open disablePointerDismissal onOpenChange={(open) => !open && p.onClose()}>
      <Dialog.Portal>
        <Dialog.Backdrop className="backdrop" />
        <Dialog.Popup className={p.wide ? 'dialog wide' : 'dialog'}>
          <Dialog.Title>{p.title}</Dialog.Title>
          <form
            onSubmit={(e) => {
              e.preventDefault()
              p.onSubmit()
            }}
          >
            {p.children}
            {Boolean(p.error) && <RequestError error={p.error} />}
            <div className="dialog-actions">
              {!p.closes && <Dialog.Close render={<Button />}>Cancel</Dialog.Close>}
              <Button kind="main" type="submit" busy={p.busy}>
                {p.action}
              </Button>
            </div>
          </form>
        </Dialog.Popup>
      </Dialog.Portal>
    </Dialog.Root>
  )
}
