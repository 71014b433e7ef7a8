import { useState } from 'react'
import type { Schemas } from '../../api/client'
import { useLive } from '../../api/live'
import { exact } from '../../format/number'
import { Button } from '../../ui/button'
import { Grid, type Column } from '../../ui/grid'
import { Panel } from '../../ui/panel'
import { Empty } from '../../ui/empty'
import { about, clockOf, type PacketRecord } from '../../api/record'
import { TraceFiles } from './tracefiles'

const kept = 5000 // records

const arrows = { in: '→', out: '←' }

const columns: readonly Column<PacketRecord>[] = [
  {
    id: 'time',
    title: 'Time',
    width: '108px',
    phone: 'note',
    cell: (r) => <span className="mono faint">{clockOf(r.time)}</span>,
  },
  {
    id: 'client',
    title: 'Client',
    width: 'minmax(100px, 0.7fr)',
    cell: (r) => <span className="mono muted">{r.client}</span>,
  },
  {
    id: 'packet',
    title: 'Packet',
    width: '130px',
    phone: 'title',
    cell: (r) => (
      <span className={r.direction === 'out' ? 'out' : r.direction === 'in' ? 'in' : 'muted'}>
        {r.direction && arrows[r.direction]} {r.packet ?? r.event}
      </span>
    ),
  },
  { id: 'what', title: 'Details', width: 'minmax(220px, 3fr)', cell: (r) => <span className="mono">{about(r)}</span> },
  {
    id: 'size',
    title: 'Bytes',
    width: '70px',
    number: true,
    phone: 'value',
    cell: (r) => (r.size ? exact(r.size) : ''),
  },
]

type Props = { of: Schemas['TraceInfo']; title: string; close: () => void; stop: () => void }

// Packets shows the records of a trace as they come. The newest is at the top.
export function Packets({ of: t, title, close, stop }: Props) {
  const [records, setRecords] = useState<readonly PacketRecord[]>([])
  const [lost, setLost] = useState(0)
  const [chosen, setChosen] = useState<PacketRecord>()
  useLive(`trace:${t.id}`, 'trace', (batch) => {
    if (batch.trace === t.id) {
      setRecords((old) => {
        const last = old[0]?.n ?? 0 // a new stream begins with the old records again
        return [...(batch.records ?? []).filter((r) => r.n > last).reverse(), ...old].slice(0, kept)
      })
      setLost((n) => n + batch.lost)
    }
  })
  return (
    <Panel
      title={<span className="mono break">{title}</span>}
      aside={
        <span className="tools">
          <TraceFiles id={t.id} />
          {!t.ended && <Button onClick={stop}>Stop</Button>}
          <Button kind="quiet" onClick={close}>
            Close
          </Button>
        </span>
      }
    >
      {records.length === 0 ? (
        <Empty title={t.ended ? 'No packets recorded' : 'Waiting for a packet'} />
      ) : (
        <Grid
          label="Packets"
          columns={columns}
          count={records.length}
          row={(i) => records[i]}
          rowKey={(r) => String(r.n)}
          open={setChosen}
          foot={
            lost > 0 && (
              <span className="warn">{exact(lost)} records are not shown here. The downloads include them.</span>
            )
          }
        />
      )}
      {chosen && (
        <div className="panel-body payload">
          <div className="tools">
            <h3>Record {chosen.n}</h3>
            <Button kind="quiet" onClick={() => setChosen(undefined)}>
              Close
            </Button>
          </div>
          <pre tabIndex={0}>{JSON.stringify(chosen, null, 2)}</pre>
        </div>
      )}
    </Panel>
  )
}
