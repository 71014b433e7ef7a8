import { useEffect, useEffectEvent, useState, type KeyboardEvent } from 'react'
import { dateAndTime } from '../../format/number'
import { timeAt } from '../../format/time'
import { TimeField } from '../../ui/timefield'

// All times are in seconds since 1970.
type Props = { time: number; earliest: number; latest: number; onChange: (time: number) => void }

const settleDelay = 150 // ms without a movement, after which the time is reported
const directions: Record<string, number> = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }

export const secondsOf = (time: string): number => Math.floor(Date.parse(time) / 1000)

// TimeSlider chooses a time with a slider or a field. An arrow key moves by a second, and with
// Shift by a minute.
export function TimeSlider({ time, earliest, latest, onChange }: Props) {
  const [moved, setMoved] = useState<number>()
  if (moved === time) {
    setMoved(undefined)
  }
  const report = useEffectEvent(onChange)
  useEffect(() => {
    if (moved === undefined) {
      return
    }
    const timer = setTimeout(() => report(moved), settleDelay)
    return () => clearTimeout(timer)
  }, [moved])
  const shown = moved ?? time
  const moveByMinute = (e: KeyboardEvent) => {
    const direction = directions[e.key]
    if (e.shiftKey && direction) {
      e.preventDefault()
      setMoved(Math.min(latest, Math.max(earliest, shown + 60 * direction)))
    }
  }
  return (
    <div className="rewind-controls">
      <TimeField label="Time" value={timeAt(shown)} onChange={(typed) => typed && setMoved(secondsOf(typed))} />
      <div className="rewind-slider faint">
        <span>{dateAndTime(timeAt(earliest))}</span>
        <span>{dateAndTime(timeAt(latest))}</span>
        <input
          type="range"
          aria-label="Rewind to"
          aria-valuetext={dateAndTime(timeAt(shown))}
          min={earliest}
          max={latest}
          value={shown}
          onChange={(e) => setMoved(e.target.valueAsNumber)}
          onKeyDown={moveByMinute}
        />
      </div>
    </div>
  )
}
