import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { api } from '../../api/client'
import { Button } from '../../ui/button'
import { Copy } from '../../ui/copy'
import { RequestError } from '../../ui/requesterror'
import { named } from './queries'
import { DatabaseStatement } from './statement'

// CreateTable shows the table that a generated INSERT needs, and runs the statement through a connector.
export function CreateTable({ connector, suggested }: { connector: string; suggested: string }) {
  const [statement, setStatement] = useState(suggested)
  const create = useMutation({
    mutationFn: () => api.POST('/api/v1/connectors/{id}/tables', { ...named(connector), body: { statement } }),
  })
  const change = (text: string) => {
    setStatement(text)
    create.reset()
  }
  return (
    <div className="stack">
      <DatabaseStatement label="CREATE TABLE statement" text={statement} onChange={change} />
      <div className="tools">
        <Button busy={create.isPending} onClick={() => create.mutate()}>
          Create table
        </Button>
        <Copy text={statement} what="the CREATE TABLE statement" />
        <span role="status">{create.isSuccess && 'The table was created.'}</span>
      </div>
      {create.error && <RequestError error={create.error} />}
      <p className="faint">
        The primary key makes a retry harmless. If you change the fields of the flow, change these two statements too.
      </p>
    </div>
  )
}
