import type { ReactNode } from 'react'
import './table.css'

type Props = { label: string; head: readonly ReactNode[]; children: ReactNode }

// Table is a short list. A Grid is for long ones.
export function Table({ label, head, children }: Props) {
  // On a phone, table.css puts these before the cells.
  const labels = Object.fromEntries(
    head.map((h, i) => [`--label-${i + 1}`, typeof h === 'string' && h ? JSON.stringify(h + ' ') : 'none']),
  )
  return (
    <div className="table" role="region" aria-label={label} tabIndex={0}>
      <table style={labels}>
        <thead>
          <tr>
            {head.map((h, i) => (
              <th key={i} scope="col">
                {h}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  )
}
