import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api, body } from '../../api/client'
import { causeAdvice } from '../../format/causes'
import { secondsSince, span } from '../../format/number'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { mountOf } from '../tenants/mount'
import { LetIn } from './letin'
import './lastseen.css'

// LastSeen lists the clients that were refused or have left. With exactly, text is a whole client id.
export function LastSeen({ text, exactly, tenant }: { text: string; exactly?: boolean; tenant?: string }) {
  const found = useQuery({
    queryKey: ['last-seen', text, exactly],
    queryFn: () => body(api.GET('/api/v1/last-seen', { params: { query: { q: text, limit: exactly ? 200 : 20 } } })),
    refetchInterval: 5000,
  })
  const items = found.data?.items.filter((e) => !exactly || (e.client === text && e.tenant === tenant)) ?? []
  return items.length > 0 && (
    <Panel title="Refused or gone" className="last-seen">
      <Table label="Refused or gone" head={['Client', 'When', 'User', 'Address', 'Reason', '']}>
        {items.map((e, i) => (
          <tr key={e.client ? `${e.tenant ?? ''} ${e.client}` : i}>
            <td className="break">{e.client && <Link className="mono" to="/clients/client" search={{ id: e.client, mount: mountOf(e.tenant) }}>{e.client}</Link>}</td>
            <td className="muted num">{span(secondsSince(e.time))} ago</td>
            <td className="break">{e.user}{e.tenant && <span className="faint"> of {e.tenant}</span>}</td>
            <td className="mono break">{e.address}</td>
            <td className="break">
              {e.event === 'refused' ? <span className="bad">refused: {e.reason}</span> : e.reason}
              <div className="muted">{e.advice ?? causeAdvice(e.cause ?? '')}</div>
            </td>
            <td className="acts">{e.cause === 'credentials' && e.user && !e.tenant && <LetIn name={e.user} />}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  )
}
