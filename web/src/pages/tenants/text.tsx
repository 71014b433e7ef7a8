import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay, useTenant } from '../../app/session'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { say } from '../../ui/toast'
import { Unsaved } from '../../ui/unsaved'

const parts = {
  rules: {
    label: 'Rules',
    help: "As in a rules file, with topics as the clients see them. The broker's rules must allow it, too. What they deny ends at once.",
  },
  limits: {
    label: 'Limits',
    help: 'Lines such as "limit per=tenant connections=1000". Only the broker\'s admins can change them.',
  },
}

// TenantText shows and changes the rules or the limits of a tenant.
export function TenantText({ of: tenant, part }: { of: Schemas['Tenant']; part: keyof typeof parts }) {
  const own = useTenant()
  const may = useMay('access:write') && (part === 'rules' || !own)
  const client = useQueryClient()
  const [draft, setDraft] = useState<string>()
  const text = draft ?? tenant[part]
  const params = { path: { name: tenant.name } }
  const save = useMutation({
    mutationFn: () =>
      part === 'rules'
        ? body(api.PUT('/api/v1/tenants/{name}/rules', { params, body: { rules: text } }))
        : body(api.PATCH('/api/v1/tenants/{name}', { params, body: { limits: text } })),
    onSuccess: (saved) => {
      client.setQueryData(['tenants', 'one', tenant.name], saved)
      setDraft(undefined)
      say(`The ${part} are in force.`)
    },
  })
  return (
    <Panel>
      <div className="panel-body payload">
        <Field {...parts[part]} error={save.error?.message}>
          <textarea
            rows={10}
            spellCheck={false}
            readOnly={!may}
            value={text}
            onChange={(e) => setDraft(e.target.value)}
          />
        </Field>
        {save.data?.warnings?.map((w) => (
          <p key={w} className="warn">
            {w}
          </p>
        ))}
        {may && (
          <div className="tools">
            <Button kind="main" busy={save.isPending} onClick={() => save.mutate()}>
              Save
            </Button>
          </div>
        )}
      </div>
      <Unsaved when={() => text !== tenant[part]} />
    </Panel>
  )
}
