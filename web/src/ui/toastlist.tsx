import { Toast } from '@base-ui/react/toast'
import './overlays.css'

export function ToastList() {
  const { toasts } = Toast.useToastManager()
  return toasts.map((t) => (
    <Toast.Root key={t.id} toast={t} className="toast">
      <div>
        <Toast.Title render={<p className="break" />} />
      </div>
      <Toast.Action className="button" />
      <Toast.Close className="kebab" aria-label="Close">
        ×
      </Toast.Close>
    </Toast.Root>
  ))
}
