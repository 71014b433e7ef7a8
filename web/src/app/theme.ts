import { useSyncExternalStore } from 'react'

export type Theme = 'auto' | 'light' | 'dark'

const key = 'unio-theme'
const watchers = new Set<() => void>()
const system = matchMedia('(prefers-color-scheme: dark)')

function read(): Theme {
  try {
    const saved = localStorage.getItem(key)
    return saved === 'light' || saved === 'dark' ? saved : 'auto'
  } catch {
    return 'auto' // the browser allows no storage, as in some frames
  }
}

let theme = read()

function apply() {
  document.documentElement.dataset.theme = theme
  watchers.forEach((changed) => changed())
}

apply()
system.addEventListener('change', apply)

export function setTheme(next: Theme) {
  theme = next
  try {
    localStorage.setItem(key, next)
  } catch {
    // it counts until the page is closed
  }
  apply()
}

const watch = (changed: () => void) => {
  watchers.add(changed)
  return () => watchers.delete(changed)
}

export const useTheme = () => useSyncExternalStore(watch, () => theme)

// useDark tells what the viewer sees, for what CSS cannot colour: charts.
export const useDark = () => useSyncExternalStore(watch, () => theme === 'dark' || (theme === 'auto' && system.matches))
