import { Toast } from '@base-ui/react/toast'
import { onWarning, told } from '../api/client'
import { ToastList } from './toastlist'

// Short notes about what was done, in a corner.
const manager = Toast.createToastManager()

// say tells what has been done. undo, if there is one, takes it back.
export function say(title: string, undo?: () => void) {
  manager.add({
    title,
    timeout: undo ? 15_000 : 5000,
    actionProps: undo && { children: 'Undo', onClick: undo },
  })
}

export function sayError(error: unknown) {
  manager.add({ title: told(error), type: 'error', priority: 'high', timeout: 10_000 })
}

// With one id, a series of requests leaves one note.
onWarning((title) => manager.add({ id: 'warning', title, type: 'error', priority: 'high', timeout: 10_000 }))

export function Toasts() {
  return (
    <Toast.Provider toastManager={manager}>
      <Toast.Portal>
        <Toast.Viewport className="toasts">
          <ToastList />
        </Toast.Viewport>
      </Toast.Portal>
    </Toast.Provider>
  )
}
