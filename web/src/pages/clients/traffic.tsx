import { useMarks } from '../../charts/marks'
import { useMetrics } from '../../charts/metrics'
import { lastQuarterHour } from '../../charts/range'
import { RateChart } from '../../charts/ratechart'
import { Panel } from '../../ui/panel'

const rates = { messages_received: 'in', messages_sent: 'out' }

export function Traffic() {
  const metrics = useMetrics(Object.keys(rates), lastQuarterHour)
  const { marks } = useMarks()
  return (
    <Panel>
      <RateChart label="Message rate" metrics={metrics} rates={rates} marks={marks} height={120} />
    </Panel>
  )
}
