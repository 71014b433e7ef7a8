import type { ReactNode } from 'react'
import type { Paging } from '../api/paging'
import { exact } from '../format/number'
import { Button } from './button'
import { Failed } from './failed'
import { Grid, type Column } from './grid'
import { Loading } from './loading'
import { Stale } from './stale'

type Props<Row> = {
  label: string
  of: Paging<Row>
  columns: readonly Column<Row>[]
  open: (row: Row) => void
  empty: ReactNode
}

// Paged shows a Paging in a Grid, with its states.
export function Paged<Row>({ of, empty, ...grid }: Props<Row>) {
  if (of.rows.length === 0) {
    if (of.error) {
      return <Failed error={of.error} again={of.again} />
    }
    return of.loading ? (
      <div className="panel grid">
        <Loading lines={8} />
      </div>
    ) : (
      <div className="panel">{empty}</div>
    )
  }
  return (
    <>
      {of.error && <Stale error={of.error} />}
      <Grid
        {...grid}
        count={of.rows.length}
        row={(i) => of.rows[i]}
        rowKey={of.keyOf}
        onSeen={of.onSeen}
        old={of.old}
        list={of.name}
        foot={
          <>
            <span>
              {exact(of.rows.length)}
              {of.more && ' and more'} shown
            </span>
            {of.changed && (
              <Button kind="quiet" onClick={of.again}>
                The list has changed. Refresh
              </Button>
            )}
          </>
        }
      />
    </>
  )
}
