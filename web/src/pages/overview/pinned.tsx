import { Link } from '@tanstack/react-router'
import { Problem } from '../../api/client'
import { useMay } from '../../app/session'
import { useAddress } from '../../app/where'
import { useBuckets } from '../../charts/buckets'
import { BucketsError } from '../../charts/bucketserror'
import { bare, fieldsText } from '../../charts/fields'
import { usePinning, usePins, type Pin } from '../../charts/pins'
import type { Range } from '../../charts/range'
import { ValueChart } from '../../charts/valuechart'
import { Button } from '../../ui/button'
import { Loading } from '../../ui/loading'
import { Panel } from '../../ui/panel'
import { RequestError } from '../../ui/requesterror'
import { branchOf } from '../streams/filters'
import { KeepHistory } from '../streams/keephistory'

// Pinned has the charts that operators have pinned.
export function Pinned({ range }: { range: Range }) {
  const { data: pins = [], error } = usePins()
  if (error && pins.length === 0) {
    return <RequestError error={error} />
  }
  if (pins.length === 0) {
    return null
  }
  return (
    <div className="columns pinned">
      {pins.map((pin) => (
        <PinnedPanel key={pin.id} pin={pin} range={range} />
      ))}
    </div>
  )
}

function PinnedPanel({ pin, range }: { pin: Pin; range: Range }) {
  const mayUnpin = useMay('config:write')
  const { unpin, busy } = usePinning()
  const [{ range: preset = '15m', from, to }] = useAddress()
  const { filter, fields = [] } = pin
  const names = fields.filter((field) => field !== bare).join(', ')
  return (
    <Panel
      title={
        <span className="break">
          <Link
            className="mono"
            to="/topics"
            search={{ topic: filter, fields: fieldsText(fields), range: preset, from, to }}
          >
            {filter}
          </Link>{' '}
          {names}
        </span>
      }
      aside={
        mayUnpin && (
          <Button kind="quiet" busy={busy} aria-label={`Unpin ${filter} ${names}`} onClick={() => unpin(pin)}>
            Unpin
          </Button>
        )
      }
    >
      {fields.length > 0 ? (
        <PinnedChart filter={filter} fields={fields} range={range} />
      ) : (
        <p className="panel-body muted">Viewing values requires the operator role.</p>
      )}
    </Panel>
  )
}

// PinnedChart reads only from streams. Live messages would take one of the broker's few taps for each
// pin and each open Overview.
function PinnedChart({ filter, fields, range }: { filter: string; fields: readonly string[]; range: Range }) {
  const { data, error } = useBuckets(filter, fields, range)
  if (Problem.is(error, 'no_stream')) {
    return (
      <div className="panel-body tools muted">
        No history has these values. <KeepHistory filter={branchOf(filter)}>Keep history</KeepHistory>
      </div>
    )
  }
  return (
    <>
      {data && <ValueChart fields={fields} values={data} height={140} of={filter} />}
      {!data && !error && <Loading lines={4} />}
      {error && (
        <div className="panel-body">
          <BucketsError error={error} />
        </div>
      )}
    </>
  )
}
