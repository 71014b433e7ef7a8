import { Menu } from '@base-ui/react/menu'
import './overlays.css'

export type Action = {
  label: string
  key?: string // the key that does the same in a list
  bad?: boolean
  disabled?: boolean
  act: () => void
}

export function Actions({ label, of }: { label: string; of: () => readonly Action[] }) {
  return (
    <Menu.Root>
      <Menu.Trigger className="kebab" aria-label={label} onClick={(e) => e.stopPropagation()}>
        ⋯
      </Menu.Trigger>
      <Menu.Portal>
        <Menu.Positioner className="over" align="end" sideOffset={4}>
          <Menu.Popup className="menu">
            {of().map((a) => (
              <Menu.Item
                key={a.label}
                className={a.bad ? 'bad' : ''}
                disabled={a.disabled}
                onClick={(e) => {
                  e.stopPropagation()
                  a.act()
                }}
              >
                {a.label}
                {a.key && <kbd>{a.key}</kbd>}
              </Menu.Item>
            ))}
          </Menu.Popup>
        </Menu.Positioner>
      </Menu.Portal>
    </Menu.Root>
  )
}
