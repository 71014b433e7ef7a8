import { useQuery, useQueryClient } from '@tanstack/react-query'
import { useNavigate } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Loaded } from '../../ui/loaded'
import { Page } from '../../ui/page'
import { draftKey, example, type Draft } from './draft'
import { Editor } from './editor'
import { Health } from './health'
import { Letters } from './letters'
import { named, useFlows } from './queries'
import { Remove } from './remove'
import { SilentKeys } from './silentkeys'
import { newAction } from './targets'
import { Trace } from './trace'

// FlowPage shows one flow, or makes a new one if the address has no name.
export function FlowPage() {
  const [{ name = '', part }] = useAddress()
  const client = useQueryClient()
  const [draft] = useState(() => (part === 'draft' ? client.getQueryData<Draft>(draftKey) : undefined) ?? example)
  const navigate = useNavigate()
  const flows = useFlows()
  const flow = flows.data?.items.find((f) => f.name === name)
  const fixed = !useMay('flows:write') || flow?.in_file === true
  const mayReadKeys = useMay('payloads:read')
  const found = useQuery({
    queryKey: ['flow', name],
    gcTime: 0,
    queryFn: async () =>
      name ? body(api.GET('/api/v1/flows/{id}', named(name))) : { sql: draft.sql, actions: [newAction] },
  })
  return (
    <Page
      title={name || 'New flow'}
      note={flow?.source ? 'a Kafka source, defined in flow_file' : flow?.in_file && 'defined in flow_file'}
      actions={
        flow &&
        !fixed && (
          <Remove
            label="Delete flow"
            title={`Delete ${name}?`}
            remove={() =>
              api.DELETE('/api/v1/flows/{id}', named(name)).then(() => navigate({ to: '/flows', ignoreBlocker: true }))
            }
          >
            Its queued messages and dead letters are also deleted.
          </Remove>
        )
      }
    >
      {flow && <Health flow={flow} title="Status" />}
      {mayReadKeys && flow?.keys && flow.keys.silent > 0 && <SilentKeys name={name} count={flow.keys.silent} />}
      {flow && flow.dead_letters > 0 && <Letters name={name} />}
      {/* The statement of a source is internal, so there is nothing to edit or to try. */}
      {!flows.isPending && !flow?.source && (
        <Loaded of={found}>{(d) => <Editor key={name} old={name} saved={d} fixed={fixed} draft={draft} />}</Loaded>
      )}
      {flow && <Trace name={name} />}
    </Page>
  )
}
