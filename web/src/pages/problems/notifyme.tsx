import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { problemFlow, selectsProblems } from '../flows/notifications'
import { NotifyDialog } from '../flows/notifydialog'
import { useFlows } from '../flows/queries'

// NotifyMe makes a flow that sends the problems on, and links to those that do so already.
export function NotifyMe() {
  const [open, setOpen] = useState(false)
  const [withWarnings, setWithWarnings] = useState(false)
  const notifying = useFlows().data?.items.filter(selectsProblems) ?? []
  return (
    <>
      {notifying.slice(0, 3).map((f) => (
        <Link key={f.name} className="button quiet" to="/flows/flow" search={{ name: f.name }}>
          {f.name}
        </Link>
      ))}
      <Button onClick={() => setOpen(true)}>Notify me</Button>
      {open && (
        <NotifyDialog
          title="Notify me of problems"
          flowName="notify-problems"
          flowFor={(to) => problemFlow(to, withWarnings)}
          onClose={() => setOpen(false)}
        >
          <Field label="About">
            <select value={String(withWarnings)} onChange={(e) => setWithWarnings(e.target.value === 'true')}>
              <option value="false">Errors and important warnings</option>
              <option value="true">Errors and all warnings</option>
            </select>
          </Field>
        </NotifyDialog>
      )}
    </>
  )
}
