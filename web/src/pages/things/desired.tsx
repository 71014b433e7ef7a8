import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { pretty } from '../../format/payload'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { parse, patchOf, textOf, type Members } from './document'
import { useChosenTenant } from './queries'

type Props = { thing: string; shadow: string; desired: Members; close: () => void }

// DesiredDialog edits the desired state. It sends only what was edited, and no version: each report
// of the device changes that.
export function DesiredDialog({ thing, shadow, desired, close }: Props) {
  const client = useQueryClient()
  const tenant = useChosenTenant()
  const [before] = useState({ shadow, desired })
  const [text, setText] = useState(() => pretty(textOf(desired)) ?? '')
  const save = useMutation({
    mutationFn: async () => {
      const patch = patchOf(before.desired, parse(text))
      if (patch.size > 0) {
        await api.POST('/api/v1/things/{name}/shadow', {
          params: { path: { name: thing }, query: { tenant, shadow: before.shadow } },
          body: `{"state":{"desired":${textOf(patch)}}}`,
          bodySerializer: String,
        })
      }
    },
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ['thing', tenant, thing] })
      close()
    },
  })
  return (
    <Modal
      title={before.shadow ? `Edit the shadow ${before.shadow}` : 'Edit the classic shadow'}
      action="Save"
      wide
      busy={save.isPending}
      error={save.error}
      onClose={close}
      onSubmit={() => save.mutate()}
    >
      <Field label="Desired state" help="A JSON object. The device gets what differs from its reported state.">
        <textarea rows={14} spellCheck={false} value={text} onChange={(e) => setText(e.target.value)} />
      </Field>
    </Modal>
  )
}
