import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { Empty } from '../../ui/empty'
import { Lines } from '../../ui/lines'
import { Loaded } from '../../ui/loaded'
import { Panel } from '../../ui/panel'

const uses: Record<string, string> = {
  'bridges.conf': 'lines for unio.conf',
  'flows.toml': 'a flow_file',
  passwd: 'a password_file',
  rules: 'a rules_file',
}

// Export shows what the console has made as configuration files.
export function Export() {
  const found = useQuery({ queryKey: ['export'], queryFn: () => body(api.GET('/api/v1/config/export')), gcTime: 0 })
  return (
    <Loaded of={found}>
      {({ items }) =>
        items.length === 0 ? (
          <Panel>
            <Empty title="Nothing to export">
              <p>Bridges, users, rules and flows from the console appear here as files.</p>
            </Empty>
          </Panel>
        ) : (
          items.map((f) => (
            <Panel
              key={f.name}
              title={<span className="mono">{f.name}</span>}
              aside={<span className="faint">{uses[f.name]}</span>}
            >
              <div className="panel-body">
                <Lines text={f.text} what={f.name} />
              </div>
            </Panel>
          ))
        )
      }
    </Loaded>
  )
}
