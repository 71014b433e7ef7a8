import type { ReactNode } from 'react'
import { useAddress } from '../../app/where'
import { Empty } from '../../ui/empty'

type Props<Item> = {
  label: string
  of: readonly Item[]
  nameOf: (item: Item) => string
  children: (found: readonly Item[]) => ReactNode
}

// NameSearch is a search field above the items whose names contain its text, in any case.
export function NameSearch<Item>({ label, of, nameOf, children }: Props<Item>) {
  const [{ q = '' }, setSearch] = useAddress()
  const text = q.trim().toLowerCase()
  const found = of.filter((item) => nameOf(item).toLowerCase().includes(text))
  return (
    <>
      <div className="panel-body tools">
        <input
          className="input search"
          type="search"
          value={q}
          aria-label={label}
          placeholder="Part of a name"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
      </div>
      {found.length > 0 ? children(found) : <Empty title="No matching names" />}
    </>
  )
}
