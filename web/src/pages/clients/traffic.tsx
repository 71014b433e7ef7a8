import { useHistory, recent } from '../../api/history'
import { rate } from '../../format/number'
import { Chart } from '../../ui/chart'
import { Panel } from '../../ui/panel'

const drawn = ['messages_received', 'messages_sent']

export function Traffic() {
  const { times, series } = useHistory(drawn, recent)
  return (
    <Panel>
      <Chart
        label="Messages per second"
        times={times}
        format={rate}
        height={120}
        lines={[
          { name: 'in, messages/s', colour: 'accent', values: series.messages_received ?? [] },
          { name: 'out', colour: 'out', values: series.messages_sent ?? [] },
        ]}
      />
    </Panel>
  )
}
