import { Link } from '@tanstack/react-router'
import { useNow } from '../../api/history'
import { MarkList } from '../../charts/marklist'
import { useMarks } from '../../charts/marks'
import { useMetrics } from '../../charts/metrics'
import { lastQuarterHour, useRange } from '../../charts/range'
import { RangePicker, ZoomBar } from '../../charts/rangepicker'
import { RateChart } from '../../charts/ratechart'
import { Events } from '../../events/events'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { RequestError } from '../../ui/requesterror'
import { EachMachine } from './eachmachine'
import { FirstSteps } from './first'
import { Losses } from './losses'
import { Connections, drawn, Drops, Latency, messageRates } from './metriccharts'
import './overview.css'
import { Pinned } from './pinned'
import { Tiles } from './tiles'
import { Verdict } from './verdict'

// useLatency returns the present latency, whichever range the charts have. Most single seconds of a
// quiet broker have none.
function useLatency(): number | undefined {
  const live = useMetrics(drawn, lastQuarterHour)
  const window = live.windowFor(Object.keys(messageRates))
  return live.valuesOf('delivery_p99', window).findLast((value) => value !== null)
}

export function Overview() {
  const now = useNow()
  const latency = useLatency()
  const { range = lastQuarterHour, zoom } = useRange()
  const metrics = useMetrics(drawn, range)
  const { marks } = useMarks()
  const shared = { metrics, marks, onZoom: zoom, dated: range.end !== undefined }
  return (
    <Page title="Overview" note="broker status" actions={<RangePicker />}>
      <ZoomBar />
      <Verdict />
      <FirstSteps now={now} />
      <Pinned range={range} />
      {metrics.error && <RequestError error={metrics.error} />}
      <Panel>
        <RateChart {...shared} label="Message rate" rates={messageRates} height={160} />
        <MarkList period={metrics.period} />
      </Panel>
      <Tiles now={{ ...now, delivery_p99: latency }} />
      <Losses />
      <Drops {...shared} />
      <EachMachine />
      <div className="columns">
        <Connections {...shared} />
        <Latency {...shared} />
      </div>
      <Panel
        title="Recent events"
        aside={
          <Link to="/problems" search={{ part: 'events' }}>
            All
          </Link>
        }
      >
        <Events filter={{}} short empty="No client events yet" />
      </Panel>
    </Page>
  )
}
