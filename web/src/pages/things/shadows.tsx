import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { DesiredDialog } from './desired'
import { compare, membersOf, parse, textOf, type Comparison } from './document'
import { useChosenTenant, useInterval } from './queries'
import './things.css'

function shadowOf(text: string) {
  const all = parse(text)
  const state = membersOf(all.get('state'))
  return {
    version: textOf(all.get('version') ?? ''),
    desired: membersOf(state.get('desired')),
    fields: compare(state.get('desired'), state.get('reported'), state.get('delta')),
  }
}

function Fields({ of }: { of: readonly Comparison[] }) {
  return (
    <Table label="Desired and reported state" head={['Field', 'Desired', 'Reported', '']}>
      {of.map((f) => (
        <tr key={JSON.stringify(f.path)} className={f.differs ? 'differs' : undefined}>
          <td className="mono break">{f.path.join('.')}</td>
          <td className="mono break">{f.desired}</td>
          <td className="mono break">{f.reported}</td>
          <td className="acts">{f.differs && 'Differs'}</td>
        </tr>
      ))}
    </Table>
  )
}

// Shadows shows one of a thing's shadows. The classic one has the empty name.
export function Shadows({ of: { name, shadows } }: { of: Schemas['ThingDetails'] }) {
  const [search, setSearch] = useAddress()
  const tenant = useChosenTenant()
  const mayEdit = useMay('publish')
  const [editing, setEditing] = useState(false)
  const existing = shadows.find((s) => s === search.shadow) ?? shadows[0]
  const shadow = existing ?? ''
  const params = { path: { name }, query: { tenant, shadow } }
  const found = useQuery({
    queryKey: ['thing', tenant, name, 'shadow', existing],
    queryFn: () =>
      existing === undefined ? '{}' : body(api.GET('/api/v1/things/{name}/shadow', { params, parseAs: 'text' })),
    select: shadowOf,
    refetchInterval: useInterval(),
  })
  const differing = found.data?.fields.filter((f) => f.differs).length
  return (
    <Panel
      title="Shadows"
      className="shadow"
      aside={
        mayEdit && (
          <Button disabled={!found.data} onClick={() => setEditing(true)}>
            Edit desired
          </Button>
        )
      }
    >
      {existing !== undefined && (
        <div className="tools">
          {shadows.map((s) => (
            <Chip key={s} on={s === shadow} onClick={() => setSearch({ shadow: s })}>
              {s || 'Classic shadow'}
            </Chip>
          ))}
          {found.data && (
            <span className="right muted">
              {differing ? <span className="warn">{plural(differing, 'difference')}</span> : 'In sync'} · version{' '}
              {found.data.version}
            </span>
          )}
        </div>
      )}
      <Loaded of={found}>
        {({ fields }) =>
          fields.length > 0 ? (
            <Fields of={fields} />
          ) : (
            <p className="panel-body faint">Nothing is desired or reported.</p>
          )
        }
      </Loaded>
      {editing && (
        <DesiredDialog
          thing={name}
          shadow={shadow}
          desired={membersOf(found.data?.desired)}
          close={() => setEditing(false)}
        />
      )}
    </Panel>
  )
}
