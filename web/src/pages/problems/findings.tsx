import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Table } from '../../ui/table'
import { FindingRow } from './findingrow'
import { useProblems } from './query'

const groups = { error: 'Errors', warning: 'Warnings', info: 'For information' }

export function Findings() {
  return (
    <Loaded of={useProblems()}>
      {({ items }) =>
        items.length === 0 ? (
          <Panel>
            <Empty title="No problems">
              Problems of clients, bridges, flows, certificates, the disk and the cluster appear here.
            </Empty>
          </Panel>
        ) : (
          Object.entries(groups).map(
            ([severity, title]) =>
              items.some((p) => p.severity === severity) && (
                <Panel key={severity} title={title}>
                  <Table label={title} head={['Problem', 'Who', 'Details', 'Since', 'Amount', '']}>
                    {items.map((p, i) => p.severity === severity && <FindingRow key={i} of={p} />)}
                  </Table>
                </Panel>
              ),
          )
        )
      }
    </Loaded>
  )
}
