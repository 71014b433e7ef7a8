import type { Schemas } from '../../api/client'
import { pretty } from '../../format/payload'
import { Lines } from '../../ui/lines'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { CertificateEnd } from '../listeners/certificateend'
import { Status } from './states'
import './things.css'

// Rights has a thing's certificates and other principals, and the policies that apply to it.
export function Rights({ of: { principals, policies } }: { of: Schemas['ThingDetails'] }) {
  return (
    <>
      <Panel title="Certificates and other principals">
        {principals.length === 0 ? (
          <p className="panel-body faint">None is attached.</p>
        ) : (
          <Table label="Principals" head={['Principal', 'Status', 'Subject', 'Expires', 'Policies']}>
            {principals.map((p) => (
              <tr key={p.id}>
                <td className="mono break">{p.id}</td>
                <td>
                  <Status of={p.status} />
                </td>
                <td className="break">{p.subject}</td>
                <td>{p.expires && <CertificateEnd of={p.expires} />}</td>
                <td className="break">{p.policies?.join(', ')}</td>
              </tr>
            ))}
          </Table>
        )}
      </Panel>
      <Panel title="Policies">
        <div className="panel-body">
          {policies.length === 0 && <p className="faint">Its principals and groups have no policies.</p>}
          {policies.map((p) => (
            <details key={p.name} className="policy">
              <summary className="mono break">{p.name}</summary>
              <Lines text={pretty(p.document) ?? p.document} what={`the policy ${p.name}`} />
            </details>
          ))}
        </div>
      </Panel>
    </>
  )
}
