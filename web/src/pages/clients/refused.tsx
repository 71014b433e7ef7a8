import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useTenant } from '../../app/session'
import { dateAndTime, secondsSince, span } from '../../format/number'
import { Button } from '../../ui/button'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { mountOf } from '../tenants/mount'
import { LetIn } from './letin'
import './refused.css'

const firstRows = 20
const mostRows = 200 // the API returns no more

type Props = {
  text?: string // a part of the client id, the user or the address
  client?: string // a whole client id
  tenant?: string
  cause?: string
}

// Refused lists the clients whose last connection was refused. If it searches for a text or a client,
// it also gives advice and shows what looks like a health check.
export function Refused({ text, client, tenant, cause }: Props) {
  const own = useTenant()
  const [limit, setLimit] = useState(firstRows)
  const searching = Boolean(text) || client !== undefined
  const query = { q: text, client, tenant, cause, limit, probes: searching, event: 'refused' as const }
  const found = useQuery({
    queryKey: ['last-seen', query],
    queryFn: () => body(api.GET('/api/v1/last-seen', { params: { query } })),
    refetchInterval: 5000,
    placeholderData: keepPreviousData,
  })
  const isWanted = (e: Schemas['LastSeen']) =>
    e.event === 'refused' && (client === undefined || (e.client === client && e.tenant === (own ?? tenant)))
  const items = found.data?.items.filter(isWanted) ?? []
  const aside =
    items.length === firstRows && limit === firstRows ? (
      <Button kind="quiet" onClick={() => setLimit(mostRows)}>
        Show more than {firstRows}
      </Button>
    ) : (
      items.length > 1 && (
        <span className="muted">
          {items.length === mostRows && 'the latest '}
          {items.length} clients
        </span>
      )
    )
  return (
    items.length > 0 && (
      <Panel title="Refused" className="refused-clients" aside={aside}>
        <Table label="Refused connections" head={['Client', 'When', 'User', 'Address', 'Reason', '']}>
          {items.map((e, i) => (
            <tr key={e.client ? `${e.tenant ?? ''} ${e.client}` : i}>
              <td className="break">
                {e.client && (
                  <Link
                    className="mono"
                    to="/clients/client"
                    search={{ id: e.client, mount: own ? undefined : mountOf(e.tenant) }}
                  >
                    {e.client}
                  </Link>
                )}
              </td>
              <td className="muted num" title={dateAndTime(e.time)}>
                {span(secondsSince(e.time))} ago
              </td>
              <td className="break">
                {e.user}
                {e.tenant && !own && <span className="faint"> of {e.tenant}</span>}
              </td>
              <td className="mono break">{e.address}</td>
              <td className="break">
                <span className="bad">refused: {e.reason}</span>
                {searching && <div className="muted">{e.advice}</div>}
              </td>
              <td className="acts">{e.cause === 'credentials' && e.user && !e.tenant && <LetIn name={e.user} />}</td>
            </tr>
          ))}
        </Table>
      </Panel>
    )
  )
}
