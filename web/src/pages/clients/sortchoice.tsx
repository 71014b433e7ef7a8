import type { Column } from '../../ui/grid'
import type { Client } from './columns'

type Props = { columns: readonly Column<Client>[]; sortedBy: string; choose: (sort: string) => void }

// SortChoice sorts the list by any column, also by one that is not shown.
export function SortChoice({ columns, sortedBy, choose }: Props) {
  const change = (id: string) => choose(columns.find((c) => c.id === id)?.number ? '-' + id : id)
  return (
    <select className="input choice" aria-label="Sort by" value={sortedBy} onChange={(e) => change(e.target.value)}>
      {columns
        .filter((c) => c.sorts)
        .map((c) => (
          <option key={c.id} value={c.id}>
            Sort: {c.title}
          </option>
        ))}
    </select>
  )
}
