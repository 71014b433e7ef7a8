import { useState, useMemo } from 'react'
import { numbersOf } from '../../format/payload'
import { Button } from '../../ui/button'
import { Chart } from '../../ui/chart'
import { Panel } from '../../ui/panel'
import type { Came } from './messages'
import { textIn } from './watched'

// Numbers draws a number in the messages, if there is one.
export function Numbers({ all }: { all: readonly Came[] }) {
  const [chosen, setChosen] = useState<string>()
  const points = useMemo(
    () => all.toReversed().map((m) => ({ time: Date.parse(m.time) / 1000, numbers: numbersOf(textIn(m)) })),
    [all],
  )
  const names = [...new Set(points.flatMap((p) => [...p.numbers.keys()]))]
  const name = chosen !== undefined && names.includes(chosen) ? chosen : names[0]
  if (name === undefined || points.length < 2) {
    return null
  }
  const used = points.filter((p) => p.numbers.has(name))
  return (
    <Panel>
      <Chart
        label={`Values of ${name || 'the payload'}`}
        times={used.map((p) => p.time)}
        height={110}
        free
        dated
        format={(n) => String(Math.round(n * 1000) / 1000)}
        lines={[{ name: name || 'value', colour: 'accent', values: used.map((p) => p.numbers.get(name) ?? null) }]}
      />
      {names.length > 1 && (
        <div className="panel-body tools">
          {names.map((n) => (
            <Button key={n} kind="quiet" aria-pressed={n === name} onClick={() => setChosen(n)}>
              {n}
            </Button>
          ))}
        </div>
      )}
    </Panel>
  )
}
