import { useState } from 'react'
import { plural } from '../../format/number'
import { Button } from '../../ui/button'
import { Table } from '../../ui/table'
import type { Entry, Omissions } from './entries'
import { tableOf, warningsOf } from './rows'

const pageSize = 200

// Aggregates shows the rows of a statement with aggregates, with a column for each of its results.
export function Aggregates({ all, omissions }: { all: readonly Entry[]; omissions: Omissions }) {
  const [shown, setShown] = useState(pageSize)
  const { head, rows } = tableOf(all.slice(0, shown).map((e) => e.result))
  return (
    <>
      {warningsOf(omissions).map((warning) => (
        <p key={warning} className="panel-body warn break">
          {warning}
        </p>
      ))}
      {rows.length > 0 && (
        <>
          <Table label="Results" head={head}>
            {rows.map((cells, i) => (
              <tr key={i}>
                {cells.map((text, column) => (
                  <td key={column} className="mono break">
                    {text}
                  </td>
                ))}
              </tr>
            ))}
          </Table>
          <div className="panel-head muted">
            {rows.length} of {plural(all.length, 'row')} shown
            {shown < all.length && <Button onClick={() => setShown(shown + pageSize)}>Show more</Button>}
          </div>
        </>
      )}
    </>
  )
}
