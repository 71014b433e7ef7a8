import { useQuery } from '@tanstack/react-query'
import { api, body } from '../../api/client'
import { useAddress } from '../../app/where'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'

// Rules shows the files with access rules. They are changed with an editor, and used after a reload.
export function Rules() {
  const [search] = useAddress()
  const found = useQuery({ queryKey: ['rules'], queryFn: () => body(api.GET('/api/v1/rules')) })
  return (
    <Loaded of={found}>
      {({ items }) => items.length === 0
        ? (
            <Panel>
              <Empty title="No ACL or rule files">
                <p>Without rules, any connected client may publish and subscribe to any topic. To use an ACL file, add this line to unio.conf:</p>
                <code>acl_file /etc/unio/acl</code>
              </Empty>
            </Panel>
          )
        : items.map((f) => (
            <Panel key={f.file} className="rules" title={<span className="mono">{f.file}</span>} aside={<span className="faint">{f.option}</span>}>
              <div className="panel-body">
                <pre tabIndex={0}>
                  {f.text.replace(/\n$/, '').split('\n').map((line, i) => (
                    <span
                      key={i} data-line={i + 1}
                      className={search.file === f.file && search.line === String(i + 1) ? 'decides' : undefined}
                    >
                      {line || ' '}
                    </span>
                  ))}
                </pre>
              </div>
            </Panel>
          ))}
    </Loaded>
  )
}
