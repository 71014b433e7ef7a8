import { Link } from '@tanstack/react-router'
import { told } from '../../api/client'
import { dateAndTime, secondsSince, span } from '../../format/number'
import { Panel } from '../../ui/panel'
import { Table } from '../../ui/table'
import { textOf, valuesAt } from '../clients/lastvalues'
import { useMounts } from '../clients/twins'
import { useValues } from '../clients/values'
import { useLastOfClient, usePublished } from '../streams/past'
import { useReadableSources } from '../streams/queries'

const mostRows = 20

// LastValues shows the newest message of each topic to which a client has published, even if it is gone.
export function LastValues({ id, mount }: { id: string; mount?: string }) {
  const filter = mount?.endsWith('/') ? mount + '#' : '#'
  const streams = useReadableSources(filter)
  const published = usePublished(streams, id, filter)
  const last = useLastOfClient(streams, id, filter)
  const known = useValues(filter)
  const twinMounts = useMounts([id])?.get(id)
  if (!known) {
    return (
      <Panel title="Last values">
        <p className="panel-body muted">You need the scope payloads:read to see what this client has published.</p>
      </Panel>
    )
  }
  const found = [published.data, last.data?.messages, known.byClient.get(id)].flatMap((part) => part ?? [])
  const values = valuesAt(found, mount, twinMounts)
  const error = published.error ?? last.error
  const cut = last.data?.incomplete ? 'Some last values may be missing. The history is too large to search.' : known.gap
  const gap = error ? `The history could not be read: ${told(error)}` : cut
  const isComplete = !gap && !published.isPending && !last.isPending && !known.isPending
  return (
    <Panel title="Last values" aside={values.length > mostRows && `the newest ${mostRows} topics`}>
      {values.length > 0 && (
        <Table label="Last values of each topic" head={['Topic', 'Value', 'When']}>
          {values.slice(0, mostRows).map((v) => (
            <tr key={v.topic}>
              <td className="break">
                <Link className="mono" to="/topics" search={{ topic: v.topic }}>
                  {v.topic}
                </Link>
              </td>
              <td className="mono break">{textOf(v)}</td>
              <td className="muted" title={v.time && dateAndTime(v.time)}>
                {v.time && `${span(secondsSince(v.time))} ago`}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {gap && (
        <p className="panel-body muted" role="status">
          {gap}
        </p>
      )}
      {streams.length === 0 && (
        <p className="panel-body muted">
          Only retained messages can be shown here. For all other values, the broker needs a history of their topics.
        </p>
      )}
      {streams.length > 0 && values.length === 0 && isComplete && (
        <p className="panel-body muted">None was found in the history or among the retained messages.</p>
      )}
    </Panel>
  )
}
