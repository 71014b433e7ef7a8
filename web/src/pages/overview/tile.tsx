import type { ReactNode } from 'react'
import type { Search } from '../../app/where'
import { Go } from '../../ui/go'

type TileProps = { name: string; value: ReactNode; note?: string; to?: string; search?: Search }

export function Tile({ name, value, note, to, search }: TileProps) {
  const inside = (
    <>
      <span className="muted">{name}</span>
      <b>{value}</b>
      <span className="faint">{note}</span>
    </>
  )
  return to ? (
    <Go className="tile" to={to} search={search}>
      {inside}
    </Go>
  ) : (
    <div className="tile">{inside}</div>
  )
}
