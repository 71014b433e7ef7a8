import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { Button } from '../../ui/button'
import { Chip } from '../../ui/chip'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { ManualLink } from '../../ui/manuallink'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { ChangeDialog } from './changedialog'
import { Description } from './description'
import { Origin } from './origin'

export type Option = Schemas['ConfigOption']

const sections: Record<Option['section'], string> = {
  broker: 'Broker',
  listener: 'Listener',
  admin_listener: 'Admin listener',
  bridge: 'Bridge',
}

// Options lists the options in force, with their origins. Those that nobody has set are hidden at first.
export function Options() {
  const [search, setSearch] = useAddress()
  const found = useQuery({ queryKey: ['config', 'options'], queryFn: () => body(api.GET('/api/v1/config/options')) })
  const may = useMay('config:write')
  const [changing, setChanging] = useState<Option>()
  const all = search.show === 'all'
  const text = (search.q ?? '').toLowerCase()
  const shown = found.data?.items.filter(
    (o) => (all || o.origin !== 'default') && `${o.name} ${o.value} ${o.summary}`.toLowerCase().includes(text),
  )
  const groups = Map.groupBy(shown ?? [], (o) => [sections[o.section], o.of].filter(Boolean).join(' '))
  return (
    <>
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={search.q ?? ''}
          aria-label="Search options"
          placeholder="Option, value or description"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
        <Chip on={!all} onClick={() => setSearch({ show: '' })}>
          Set explicitly
        </Chip>
        <Chip on={all} onClick={() => setSearch({ show: 'all' })}>
          All
        </Chip>
      </div>
      <Loaded of={{ ...found, data: shown }}>
        {(some) =>
          some.length === 0 ? (
            <Panel>
              <Empty title={text ? 'No matching options' : 'All options have their default values'} />
            </Panel>
          ) : (
            [...groups].map(([name, options]) => (
              <Panel key={name} title={<span className="break">{name}</span>}>
                <Table label={name} head={['Option', 'Value', 'Source', 'Description', '']}>
                  {options.map((o, i) => (
                    <tr key={o.name + String(i)}>
                      <td className="mono">
                        <ManualLink page={`unio.conf.md#${o.anchor}`}>{o.name}</ManualLink>
                      </td>
                      <td className="mono break">{o.value}</td>
                      <td className="muted break">
                        <Origin of={o} />
                      </td>
                      <td className="muted">
                        <Description text={o.summary} />
                        {o.restart && ' Changing it requires a restart.'}
                      </td>
                      <td className="acts">
                        {may && (
                          <Button kind="quiet" onClick={() => setChanging(o)}>
                            Change
                          </Button>
                        )}
                      </td>
                    </tr>
                  ))}
                </Table>
              </Panel>
            ))
          )
        }
      </Loaded>
      {changing && <ChangeDialog of={changing} all={found.data?.items ?? []} close={() => setChanging(undefined)} />}
    </>
  )
}
