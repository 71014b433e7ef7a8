import { useLocation } from '@tanstack/react-router'
import { Menu } from '@base-ui/react/menu'
import { Go } from '../ui/go'
import type { PageGroup } from './pages'

// More has the pages for which the bar of a phone has no room.
export function More({ of }: { of: readonly PageGroup[] }) {
  const { pathname } = useLocation()
  const here = of.flatMap((g) => g.pages).find((p) => pathname.startsWith(p.to))
  return (
    <Menu.Root>
      <Menu.Trigger className="more" aria-current={here ? 'page' : undefined}>
        {here?.name ?? 'More'}
      </Menu.Trigger>
      <Menu.Portal>
        <Menu.Positioner className="over" side="top" align="end" sideOffset={8}>
          <Menu.Popup className="menu pages">
            {of.map((g) => (
              <Menu.Group key={g.name}>
                <Menu.GroupLabel>{g.name}</Menu.GroupLabel>
                {g.pages.map((p) => (
                  <Menu.Item key={p.to} render={<Go to={p.to}>{p.name}</Go>} />
                ))}
              </Menu.Group>
            ))}
          </Menu.Popup>
        </Menu.Positioner>
      </Menu.Portal>
    </Menu.Root>
  )
}
