import { Navigate, Outlet, useLocation, useMatches } from '@tanstack/react-router'
import { useEffect, useState } from 'react'
import { useNow } from '../api/history'
import { Navigation } from './navigation'
import { isFor, pages, type PageInfo } from './pages'
import { Palette } from './palette'
import { useMe } from './session'
import './shell.css'
import { Top } from './top'

const overview = pages[0] as PageInfo

// pageAt returns the page at a path.
const pageAt = (path: string) => pages.find((p) => p.to !== '/' && path.startsWith(p.to)) ?? overview

// onKey has the keys that work on all pages, apart from Ctrl K.
function onKey(e: KeyboardEvent) {
  const at = e.target instanceof HTMLElement ? e.target : document.body
  const typing = /^(INPUT|TEXTAREA|SELECT)$/.test(at.tagName)
  const to =
    e.key === '/' && !typing
      ? document.querySelector<HTMLElement>('input.search')
      : e.key === 'ArrowDown' && at.matches('body, main, input.search')
        ? document.querySelector<HTMLElement>('main [role=grid]')
        : undefined
  if (to) {
    e.preventDefault()
    to.focus()
  }
}

// Shell is what all pages have around them.
export function Shell() {
  const me = useMe()
  const now = useNow()
  const { pathname } = useLocation()
  // what the outlet shows, which follows the address a moment later
  const shown = useMatches({ select: (all) => all.at(-1)?.pathname ?? '/' })
  const [searching, setSearching] = useState(false)
  useEffect(() => {
    const onSearch = (e: KeyboardEvent) => {
      if (e.key.toLowerCase() === 'k' && (e.ctrlKey || e.metaKey)) {
        e.preventDefault()
        setSearching((on) => !on)
      }
    }
    addEventListener('keydown', onSearch)
    addEventListener('keydown', onKey)
    return () => {
      removeEventListener('keydown', onSearch)
      removeEventListener('keydown', onKey)
    }
  }, [])
  useEffect(() => {
    // what had the focus may have left with its page
    const frame = requestAnimationFrame(() => {
      if (document.activeElement === document.body) {
        document.querySelector('main')?.focus({ preventScroll: true })
      }
    })
    return () => cancelAnimationFrame(frame)
  }, [pathname, searching])
  return (
    <div className="shell">
      <Top page={pageAt(pathname)} search={() => setSearching(true)} />
      <Navigation now={now} />
      {me.tenant && !isFor(me, pageAt(shown)) ? <Navigate to="/clients" replace /> : <Outlet />}
      {searching && <Palette close={() => setSearching(false)} />}
    </div>
  )
}
