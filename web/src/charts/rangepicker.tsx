import { useAddress } from '../app/where'
import { Button } from '../ui/button'
import { Chip } from '../ui/chip'
import { TimeField } from '../ui/timefield'
import { lastQuarterHour, periodOf, presets, rangeIn, zoomedTo } from './range'
import './charts.css'

const unzoomed = { from: '', to: '' }

// RangePicker chooses the range in the address. With latest, an address without a range stands for
// the newest messages, and else for the first preset.
export function RangePicker({ latest = false }: { latest?: boolean }) {
  const [search, setSearch] = useAddress()
  const { range } = rangeIn(search)
  const isZoomed = Boolean(search.from ?? search.to)
  const seconds = latest ? range?.seconds : (range ?? lastQuarterHour).seconds
  return (
    <div className="tools ranges" role="group" aria-label="Time range">
      {latest && (
        <Chip on={!isZoomed && !range} onClick={() => setSearch({ ...unzoomed, range: '' })}>
          Latest
        </Chip>
      )}
      {presets.map((p) => (
        <Chip
          key={p.name}
          on={!isZoomed && p.seconds === seconds}
          onClick={() => setSearch({ ...unzoomed, range: p.name })}
        >
          {p.title}
        </Chip>
      ))}
      <Chip
        on={isZoomed}
        title="Enter two times, or drag across a chart"
        onClick={() => setSearch(isZoomed ? unzoomed : zoomedTo(...periodOf(range ?? lastQuarterHour)))}
      >
        Zoom
      </Chip>
    </div>
  )
}

// ZoomBar edits the times of a zoom, and leads back from it. It also says what is wrong with the range.
export function ZoomBar() {
  const [search, setSearch] = useAddress()
  const { mistake } = rangeIn(search)
  const isZoomed = Boolean(search.from ?? search.to)
  if (!isZoomed && !mistake) {
    return null
  }
  return (
    <div className="zoom-bar">
      {isZoomed && (
        <>
          <TimeField label="From" value={search.from ?? ''} onChange={(from) => from && setSearch({ from })} />
          <TimeField label="To" value={search.to ?? ''} onChange={(to) => to && setSearch({ to })} />
          <Button kind="main" onClick={() => setSearch(unzoomed)}>
            Reset zoom
          </Button>
        </>
      )}
      {mistake && (
        <p className="bad" role="alert">
          {mistake}
        </p>
      )}
    </div>
  )
}
