import { useQueryClient, useMutation } from '@tanstack/react-query'
import { Menu } from '@base-ui/react/menu'
import { api } from '../api/client'
import { ManualLink } from '../ui/manuallink'
import { become } from './me'
import { useMe } from './session'
import { useTheme, setTheme } from './theme'

export function OperatorMenu() {
  const me = useMe()
  const theme = useTheme()
  const client = useQueryClient()
  const logout = useMutation({
    mutationFn: () => api.POST('/api/v1/logout'),
    onSuccess: () => become(client, null),
  })
  return (
    <Menu.Root>
      <Menu.Trigger className="pill who">{me.name}</Menu.Trigger>
      <Menu.Portal>
        <Menu.Positioner className="over" align="end" sideOffset={6}>
          <Menu.Popup className="menu">
            <Menu.RadioGroup value={theme} onValueChange={setTheme}>
              {(['auto', 'light', 'dark'] as const).map((t) => (
                <Menu.RadioItem key={t} value={t}>
                  {{ auto: 'System theme', light: 'Light', dark: 'Dark' }[t]}
                  <Menu.RadioItemIndicator>✓</Menu.RadioItemIndicator>
                </Menu.RadioItem>
              ))}
            </Menu.RadioGroup>
            <Menu.Item render={<ManualLink />}>Manual</Menu.Item>
            <Menu.Item render={<a href="./api" target="_blank" rel="noreferrer" />}>API reference</Menu.Item>
            {me.via === 'session' && <Menu.Item onClick={() => logout.mutate()}>Log out</Menu.Item>}
          </Menu.Popup>
        </Menu.Positioner>
      </Menu.Portal>
    </Menu.Root>
  )
}
