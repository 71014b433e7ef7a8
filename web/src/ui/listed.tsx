import type { ReactNode } from 'react'
import type { Listing } from '../api/listing'
import { exact } from '../format/number'
import { Button } from './button'
import { Grid, type Column } from './grid'
import type { Action } from './actions'
import { Stale } from './stale'
import { Loading } from './loading'
import { Failed } from './failed'

type Props<Row> = {
  label: string
  of: Listing<Row>
  columns: readonly Column<Row>[]
  rowKey: (row: Row) => string
  sort?: string // the id of a column; with - the largest first
  onSort?: (sort: string) => void
  open?: (row: Row) => void
  actions?: (row: Row) => readonly Action[]
  selected?: ReadonlySet<string>
  onSelect?: (keys: ReadonlySet<string>) => void
  unit: string // in the plural
  empty: ReactNode
  keys?: ReactNode // what the keyboard does
}

// Listed shows a Listing in a Grid, with its states.
export function Listed<Row>({ of, unit, empty, keys, ...grid }: Props<Row>) {
  if (of.loading) {
    return (
      <div className="panel grid">
        <Loading lines={8} />
      </div>
    )
  }
  if (of.error && of.total === undefined) {
    return <Failed error={of.error} again={of.again} />
  }
  if (of.count === 0) {
    return <div className="panel">{empty}</div>
  }
  return (
    <>
      {Boolean(of.error) && <Stale error={of.error} />}
      <Grid
        {...grid}
        count={of.count}
        row={of.row}
        onSeen={of.onSeen}
        old={of.old}
        list={of.name}
        foot={
          <>
            <span>
              {exact(of.total ?? 0)} {unit}
            </span>
            {of.cut && <span>Showing the first {exact(of.count)}. Search or sort to see others.</span>}
            {of.changed && (
              <Button kind="quiet" onClick={of.reorder}>
                The order has changed. Refresh
              </Button>
            )}
            {keys && <span className="keys">{keys}</span>}
          </>
        }
      />
    </>
  )
}
