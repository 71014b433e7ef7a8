import { useMutation, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { dayOf } from '../../format/number'
import { Button } from '../../ui/button'
import { Confirm } from '../../ui/confirm'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { Page } from '../../ui/page'
import { State } from '../../ui/state'
import { Tabs } from '../../ui/tabs'
import { Names } from './names'
import { TenantPage } from './tenant'
import { Usage } from './usage'

type Tenant = Schemas['Tenant']

const marks = { active: 'on', suspended: 'off', deleting: 'waits' } as const

const acts = {
  Suspend: 'Its clients are disconnected, and its operators are refused. Its data is kept.',
  Resume: 'Its clients and operators can connect again.',
  Delete: 'Its users, sessions, retained messages, flows and operators are deleted. This cannot be undone.',
}

type Asked = { act: keyof typeof acts; name: string }

// Tenants lists the tenants, or shows the one that the address names.
export function Tenants() {
  const [{ id, part }] = useAddress()
  const may = useMay('access:write')
  const client = useQueryClient()
  const [asked, setAsked] = useState<Asked>()
  const [name, setName] = useState<string>()
  const done = () => {
    setAsked(undefined)
    setName(undefined)
    return client.invalidateQueries({ queryKey: ['tenants'] })
  }
  const create = useMutation({
    mutationFn: () => api.POST('/api/v1/tenants', { body: { name: name ?? '' } }),
    onSuccess: done,
  })
  const change = useMutation({
    mutationFn: async (a: Asked) => {
      const params = { path: { name: a.name } }
      await (a.act === 'Delete'
        ? api.DELETE('/api/v1/tenants/{name}', { params })
        : api.PATCH('/api/v1/tenants/{name}', { params, body: { state: a.act === 'Resume' ? 'active' : 'suspended' } }))
    },
    onSuccess: done,
  })
  if (id) {
    return <TenantPage key={id} name={id} />
  }
  const button = (act: Asked['act'], t: Tenant) => {
    const ask = () => {
      change.reset()
      setAsked({ act, name: t.name })
    }
    return (
      may &&
      t.state !== 'deleting' && (
        <Button kind="quiet" onClick={ask}>
          {act}
        </Button>
      )
    )
  }
  const row = (t: Tenant) => (
    <tr key={t.name}>
      <td className="break">
        <Link to="/tenants" search={{ id: t.name }}>
          {t.name}
        </Link>
        {t.room && <span className="faint"> room</span>}
      </td>
      <td>
        <State kind={marks[t.state]}>{t.state}</State>
      </td>
      <td className="muted">{dayOf(t.created)}</td>
      <td className="acts">
        {button(t.state === 'active' ? 'Suspend' : 'Resume', t)}
        {button('Delete', t)}
      </td>
    </tr>
  )
  const begin = () => {
    create.reset()
    setName('')
  }
  return (
    <Page title="Tenants" note="separate users, topics and limits">
      <Tabs
        label="Parts of this page"
        of={[
          { name: 'All tenants', to: '/tenants', current: part !== 'usage' },
          { name: 'Usage', to: '/tenants', search: { part: 'usage' }, current: part === 'usage' },
        ]}
      />
      {part === 'usage' ? (
        <Usage />
      ) : (
        <Names
          name={['tenants', 'list']}
          label="Tenants"
          head={['Name', 'State', 'Created', '']}
          row={row}
          load={(query) => body(api.GET('/api/v1/tenants', { params: { query } }))}
          changing={(t) => t.state === 'deleting'}
          add={
            may && (
              <Button kind="main" className="right" onClick={begin}>
                New tenant
              </Button>
            )
          }
          help="A tenant has its own users, topics and client ids. Its clients use a listener with tenant_from."
        />
      )}
      {name !== undefined && (
        <Modal
          title="New tenant"
          action="Create"
          busy={create.isPending}
          error={create.error}
          onSubmit={() => create.mutate()}
          onClose={() => setName(undefined)}
        >
          <Field label="Name" help="Up to 63 of a-z, 0-9 and -">
            <input required maxLength={63} value={name} onChange={(e) => setName(e.target.value)} />
          </Field>
        </Modal>
      )}
      {asked && (
        <Confirm
          title={`${asked.act} ${asked.name}?`}
          action={asked.act}
          busy={change.isPending}
          error={change.error}
          onConfirm={() => change.mutate(asked)}
          onClose={() => setAsked(undefined)}
        >
          <p>{acts[asked.act]}</p>
        </Confirm>
      )}
    </Page>
  )
}
