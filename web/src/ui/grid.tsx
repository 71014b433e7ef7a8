import { useVirtualizer } from '@tanstack/react-virtual'
import { useEffect, useId, useRef, useState, type KeyboardEvent, type MouseEvent, type ReactNode } from 'react'
import { useNarrow } from './narrow'
import { Actions, type Action } from './actions'
import { placeOf, remember } from './places'
import './grid.css'

// Grid is a list of any length. It makes only the rows that can be seen. It never changes the order
// of the rows by itself, and the marked row and the selected ones go by their keys, not by places:
// so nothing moves away from below a hand.
export type Column<Row> = {
  id: string
  title: string
  width: string // of a CSS grid
  cell: (row: Row) => ReactNode
  sorts?: boolean // the server can sort by it
  number?: boolean
  phone?: 'title' | 'note' | 'value' | 'extra' // its place on a narrow screen; others are left out
}

type Props<Row> = {
  label: string
  columns: readonly Column<Row>[]
  count: number
  row: (index: number) => Row | undefined // undefined: it is still on its way
  rowKey: (row: Row) => string
  sort?: string // the id of a column; with - the largest first
  onSort?: (sort: string) => void
  onSeen?: (first: number, last: number) => void
  open?: (row: Row) => void
  actions?: (row: Row) => readonly Action[]
  selected?: ReadonlySet<string>
  onSelect?: (keys: ReadonlySet<string>) => void
  tall?: number // of a row in px, if not the usual height
  current?: string // the key of a row that something else has chosen
  list?: string // names what the rows are; another list begins at its top
  old?: boolean // the rows belong to the filter before
  foot?: ReactNode
}

const heightWide = 34
const heightNarrow = 52

// next returns the sort order after a click on a column.
function next(sort: string | undefined, column: { id: string; number?: boolean }): string {
  if (sort === column.id) {
    return '-' + column.id
  }
  return sort === '-' + column.id || !column.number ? column.id : '-' + column.id
}

// leastOf returns how wide the columns of a template are at least, in px. All rows have this width,
// so that their columns stand below each other.
const leastOf = (template: string) => (template.match(/\d+(?=px)/g) ?? []).reduce((sum, px) => sum + Number(px), 0)

export function Grid<Row>(p: Props<Row>) {
  const phone = useNarrow()
  const id = useId()
  const box = useRef<HTMLDivElement>(null)
  const [before] = useState(() => placeOf(p.label))
  const [active, setActive] = useState(p.current ?? before.active)
  const [current, setCurrent] = useState(p.current)
  if (p.current !== current) {
    setCurrent(p.current)
    setActive(p.current ?? active)
  }
  const height = phone ? heightNarrow : (p.tall ?? heightWide)
  const virtual = useVirtualizer({
    count: p.count,
    getScrollElement: () => box.current,
    estimateSize: () => height,
    overscan: 10,
    initialOffset: before.top,
  })
  useEffect(() => virtual.measure(), [virtual, height])
  const shown = useRef(p.list)
  useEffect(() => {
    if (shown.current !== p.list) {
      shown.current = p.list
      box.current?.scrollTo({ top: 0 })
    }
  }, [p.list])
  const items = virtual.getVirtualItems()
  const first = items[0]?.index ?? 0
  const last = items.at(-1)?.index ?? 0
  const { onSeen } = p
  useEffect(() => onSeen?.(first, last), [onSeen, first, last])

  const columns = phone ? p.columns.filter((c) => c.phone) : p.columns
  const template = phone
    ? 'minmax(0, 1fr) auto'
    : [p.onSelect && '34px', ...columns.map((c) => c.width), p.actions && '44px'].filter(Boolean).join(' ')

  const least = phone ? 0 : leastOf(template)
  const indexOf = (key: string) => {
    for (let i = first; i <= last; i++) {
      const row = p.row(i)
      if (row && p.rowKey(row) === key) {
        return i
      }
    }
    return -1
  }
  const marked = indexOf(active)
  const mark = (key: string) => {
    setActive(key)
    remember(p.label, { active: key })
  }
  const goTo = (index: number) => {
    const to = Math.max(0, Math.min(p.count - 1, index))
    const row = p.row(to)
    virtual.scrollToIndex(to)
    if (row) {
      mark(p.rowKey(row))
    }
  }
  const toggle = (key: string) => {
    const all = new Set(p.selected)
    if (!all.delete(key)) {
      all.add(key)
    }
    p.onSelect?.(all)
  }
  const onKeyDown = (e: KeyboardEvent) => {
    if (e.target !== e.currentTarget || e.ctrlKey || e.metaKey || e.altKey) {
      return
    }
    const at = marked
    const page = Math.max(1, Math.floor((box.current?.clientHeight ?? 0) / height) - 2)
    const moves: Record<string, number> = {
      ArrowDown: at + 1,
      ArrowUp: at - 1,
      PageDown: at + page,
      PageUp: at - page,
      Home: 0,
      End: p.count - 1,
    }
    const row = at >= 0 ? p.row(at) : undefined
    const move = moves[e.key]
    if (move !== undefined) {
      goTo(move)
    } else if (e.key === 'Enter' && row) {
      p.open?.(row)
    } else if (e.key === ' ' && row && p.onSelect) {
      toggle(active)
    } else {
      const action = row && p.actions?.(row).find((a) => a.key === e.key && !a.disabled)
      if (!action) {
        return
      }
      action.act()
    }
    e.preventDefault()
  }

  return (
    <div className="panel grid">
      <div
        ref={box}
        className={p.old ? 'grid-scroll old' : 'grid-scroll'}
        role="grid"
        tabIndex={0}
        aria-label={p.label}
        aria-rowcount={p.count + 1}
        onKeyDown={onKeyDown}
        onFocus={(e) => {
          if (marked < 0 && e.target.matches('[role=grid]:focus-visible')) {
            goTo(first)
          }
        }}
        onScroll={(e) => remember(p.label, { top: e.currentTarget.scrollTop })}
        aria-activedescendant={marked >= 0 ? `${id}-${marked}` : undefined}
      >
        {!phone && (
          <div className="grid-row grid-head" role="row" style={{ gridTemplateColumns: template, minWidth: least }}>
            {p.onSelect && (
              <span role="columnheader">
                <span className="hidden">Selected</span>
              </span>
            )}
            {columns.map((c) => (
              <span
                key={c.id}
                role="columnheader"
                className={c.number ? 'num' : ''}
                aria-sort={p.sort === c.id ? 'ascending' : p.sort === '-' + c.id ? 'descending' : undefined}
              >
                {c.sorts ? (
                  <button type="button" onClick={() => p.onSort?.(next(p.sort, c))}>
                    {c.title}
                    {p.sort === c.id ? ' ↑' : p.sort === '-' + c.id ? ' ↓' : ''}
                  </button>
                ) : (
                  c.title
                )}
              </span>
            ))}
            {p.actions && (
              <span role="columnheader">
                <span className="hidden">Actions</span>
              </span>
            )}
          </div>
        )}
        <div role="rowgroup" className="grid-body" style={{ height: virtual.getTotalSize(), minWidth: least }}>
          {items.map((item) => {
            const row = p.row(item.index)
            const place = { top: item.start, height, gridTemplateColumns: template }
            if (!row) {
              return (
                <div key={item.index} className="grid-row" role="row" aria-busy="true" style={place}>
                  <span role="gridcell">
                    <i className="bone" />
                  </span>
                </div>
              )
            }
            const key = p.rowKey(row)
            const click = (e: MouseEvent) => {
              mark(key)
              if (!(e.target as Element).closest('a, button, input')) {
                p.open?.(row)
              }
            }
            return (
              <div
                key={key}
                id={`${id}-${item.index}`}
                className={p.open ? 'grid-row opens' : 'grid-row'}
                role="row"
                style={place}
                onClick={click}
                aria-rowindex={item.index + 2}
                data-active={key === active || undefined}
                aria-selected={p.selected ? p.selected.has(key) : undefined}
              >
                {p.onSelect && !phone && (
                  <span role="gridcell">
                    <input
                      type="checkbox"
                      tabIndex={-1}
                      aria-label={`Select ${key}`}
                      checked={p.selected?.has(key) ?? false}
                      onChange={() => toggle(key)}
                    />
                  </span>
                )}
                {columns.map((c) => (
                  <span key={c.id} role="gridcell" className={`${c.number ? 'num' : ''} ${c.phone ?? ''}`}>
                    {c.cell(row)}
                  </span>
                ))}
                {p.actions && !phone && (
                  <span role="gridcell">
                    <Actions label={`Actions for ${key}`} of={() => p.actions?.(row) ?? []} />
                  </span>
                )}
              </div>
            )
          })}
        </div>
      </div>
      {p.foot && <footer className="grid-foot">{p.foot}</footer>}
    </div>
  )
}
