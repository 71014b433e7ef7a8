import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { stringifySearch } from '../../app/where'
import { bytes, exact } from '../../format/number'
import { Chip } from '../../ui/chip'
import { Empty } from '../../ui/empty'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'

const figures = [
  ['connection_minutes', 'Connection minutes', (n: number) => exact(Math.round(n))],
  ['peak_connections', 'Peak connections', exact],
  ['messages_in', 'Messages in', exact],
  ['bytes_in', 'Bytes in', bytes],
  ['messages_out', 'Messages out', exact],
  ['bytes_out', 'Bytes out', bytes],
  ['stored_bytes', 'Stored', bytes],
  ['flow_results', 'Flow results', exact],
  ['refusals', 'Refusals', exact],
] as const

// The description of the API has no schema for this answer, because it may be CSV.
type Report = {
  items: ({ tenant: string; time: string } & Record<(typeof figures)[number][0], number>)[]
  missing?: string[]
}

// length is how much of a time in RFC 3339 names the period.
const periods = {
  hour: { label: 'By hour', days: 1, length: 16 },
  day: { label: 'By day', days: 31, length: 10 },
  month: { label: 'By month', days: 366, length: 7 },
}

type Period = keyof typeof periods

const most = 500 // rows that are shown

// Usage shows what a tenant has used, or all of them.
export function Usage({ tenant }: { tenant?: string }) {
  const [by, setBy] = useState<Period>('day')
  const [now] = useState(Date.now)
  const start = new Date(now - periods[by].days * 86_400_000).toISOString()
  const query = { tenant, by, from: by === 'month' ? start.slice(0, 8) + '01' : start.slice(0, 10) }
  const found = useQuery({
    queryKey: ['usage', query],
    placeholderData: keepPreviousData,
    queryFn: async () => (await body(api.GET('/api/v1/usage', { params: { query } }))) as Report,
  })
  return (
    <>
      <div className="tools">
        {(Object.keys(periods) as Period[]).map((p) => (
          <Chip key={p} on={p === by} onClick={() => setBy(p)}>
            {periods[p].label}
          </Chip>
        ))}
        <a className="button right" href={'./api/v1/usage' + stringifySearch({ ...query, format: 'csv' })} download>
          Download CSV
        </a>
      </div>
      <Panel>
        <Loaded of={found}>
          {({ items, missing }) => (
            <>
              {missing && <p className="panel-body warn">The last minute of {missing.join(', ')} may be missing.</p>}
              {items.length === 0 ? (
                <Empty title={`No usage since ${query.from}`} />
              ) : (
                <Table label="Usage" head={[...(tenant ? [] : ['Tenant']), 'Time (UTC)', ...figures.map((f) => f[1])]}>
                  {items.slice(0, most).map((u) => (
                    <tr key={u.tenant + u.time}>
                      {!tenant && <td className="break">{u.tenant}</td>}
                      <td className="muted">{u.time.slice(0, periods[by].length).replace('T', ' ')}</td>
                      {figures.map(([name, , format]) => (
                        <td key={name}>{format(u[name])}</td>
                      ))}
                    </tr>
                  ))}
                </Table>
              )}
              {items.length > most && (
                <p className="panel-body muted">
                  Showing {most} of {exact(items.length)} rows. The CSV has all.
                </p>
              )}
            </>
          )}
        </Loaded>
      </Panel>
    </>
  )
}
