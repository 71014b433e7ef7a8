import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, told } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Field } from '../../ui/field'
import { Panel } from '../../ui/panel'
import { Mistakes } from './mistakes'

// CheckText checks a configuration before anybody uses it.
export function CheckText() {
  const may = useMay('config:write')
  const [text, setText] = useState('')
  const check = useMutation({
    mutationFn: () => body(api.POST('/api/v1/config/validate', { body: { text } })),
  })
  return (
    <Panel>
      <form
        className="panel-body payload"
        onSubmit={(e) => {
          e.preventDefault()
          check.mutate()
        }}
      >
        <Field
          label="Contents of a unio.conf or mosquitto.conf"
          help="Nothing is applied. Files it refers to are checked on the broker's host."
        >
          <textarea rows={14} required spellCheck={false} value={text} onChange={(e) => setText(e.target.value)} />
        </Field>
        <div className="tools">
          <Button kind="main" type="submit" disabled={!may} busy={check.isPending}>
            Check
          </Button>
          {!may && <span className="muted">This requires the admin role.</span>}
          {check.error && (
            <span className="bad" role="alert">
              {told(check.error)}
            </span>
          )}
        </div>
        {check.data && <Mistakes of={check.data} />}
      </form>
    </Panel>
  )
}
