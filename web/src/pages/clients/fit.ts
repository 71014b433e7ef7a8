import { useCallback, useState } from 'react'

// The box, the menu, the borders and the scroll bar of a list take this much, in px.
const besideColumns = 96

type Sized = { id: string; width: string }

const leastOf = (column: Sized) => Number(/\d+(?=px)/.exec(column.width)?.[0] ?? 0)

// fitting returns the columns that a list of some width shows, in their own order: all that are
// needed, and then the wanted ones that have room. Those come the most important first.
export function fitting<Column extends Sized>(
  all: readonly Column[],
  width: number,
  needed: readonly string[],
  wanted: readonly string[],
): Column[] {
  const shown = new Set(all.filter((c) => needed.includes(c.id)))
  let room = [...shown].reduce((rest, c) => rest - leastOf(c), width - besideColumns)
  for (const id of wanted) {
    const column = all.find((c) => c.id === id)
    if (column && !shown.has(column) && leastOf(column) <= room) {
      shown.add(column)
      room -= leastOf(column)
    }
  }
  return all.filter((c) => shown.has(c))
}

// useWidth returns the width of an element in px, and the ref for that element.
export function useWidth() {
  const [width, setWidth] = useState(0)
  const measure = useCallback((element: HTMLDivElement) => {
    const observer = new ResizeObserver(() => setWidth(element.clientWidth))
    observer.observe(element)
    return () => observer.disconnect()
  }, [])
  return [width, measure] as const
}
