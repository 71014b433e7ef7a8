import { useRef, useEffect } from 'react'
import { type Search, stringifySearch } from '../app/where'
import './page.css'

type Tab = { name: string; to: string; search?: Search; current: boolean }

// Tabs are links to the parts of a page.
export function Tabs({ label, of }: { label: string; of: readonly Tab[] }) {
  const list = useRef<HTMLElement>(null)
  const current = of.findIndex((t) => t.current)
  useEffect(() => {
    list.current?.children[current]?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [current])
  return (
    <nav className="tabs" aria-label={label} ref={list}>
      {of.map((t) => (
        <a
          key={t.name}
          href={'#' + t.to + stringifySearch(t.search ?? {})}
          aria-current={t.current ? 'page' : undefined}
        >
          {t.name}
        </a>
      ))}
    </nav>
  )
}
