import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Learn } from './learn'
import { Limits } from './limits'
import { RulesEditor } from './ruleseditor'
import { RulesText } from './rulestext'
import { UnusedLines } from './unused'

// Rules shows the console's own access rules, and those of the files.
export function Rules() {
  const may = useMay('access:write')
  const [editing, setEditing] = useState<{ proposed?: string }>()
  const found = useQuery({
    queryKey: ['rules'],
    queryFn: () => Promise.all([body(api.GET('/api/v1/rules')), body(api.GET('/api/v1/rules/console'))]),
  })
  return (
    <Loaded of={found}>
      {([{ items }, { text }]) => (
        <>
          {editing ? (
            <RulesEditor saved={text} proposed={editing.proposed} close={() => setEditing(undefined)} />
          ) : (
            <Panel title="Console rules" aside={may && <Button onClick={() => setEditing({})}>Edit rules</Button>}>
              {text.trim() ? (
                <RulesText file="(console)" text={text} />
              ) : (
                <Empty title="No console rules">
                  {items.length === 0 && (
                    <p>Without rules or dynamic security, any connected client may use any topic.</p>
                  )}
                </Empty>
              )}
            </Panel>
          )}
          {!editing && <Learn edit={(proposed) => setEditing({ proposed })} />}
          <UnusedLines />
          <Limits />
          {items.map((f) => (
            <Panel
              key={f.file}
              title={<span className="mono">{f.file}</span>}
              aside={<span className="faint">{f.option}</span>}
            >
              <RulesText file={f.file} text={f.text} />
            </Panel>
          ))}
        </>
      )}
    </Loaded>
  )
}
