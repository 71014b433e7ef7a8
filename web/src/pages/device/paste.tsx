import { useState } from 'react'
import type { Schemas } from '../../api/client'
import { Button } from '../../ui/button'
import { Check } from '../../ui/check'
import { Chip } from '../../ui/chip'
import { Facts } from '../../ui/facts'
import { Lines } from '../../ui/lines'
import { Panel } from '../../ui/panel'
import { save } from '../../ui/save'

// download returns a button that saves a file, or nothing if the file has no text.
function download(name: string, text: string | undefined) {
  return text && <Button onClick={() => save(name, new Blob([text]))}>Download {name}</Button>
}

// Paste shows the settings of a new device, and the same as a snippet for its kind.
export function Paste({ device }: { device: Schemas['AddedDevice'] }) {
  const [tls, setTLS] = useState(true)
  const [kind, setKind] = useState('mosquitto_pub')
  const endpoint = device.endpoints.find((e) => e.tls === tls) ?? device.endpoints[0]
  const snippet = endpoint?.snippets.find((s) => s.kind === kind)
  return (
    <>
      <Panel
        title="Settings"
        aside={device.endpoints.length > 1 && <Check label="Encrypt with TLS" checked={tls} onChange={setTLS} />}
      >
        <Facts
          of={[
            ['Address', endpoint?.host],
            ['Port', endpoint && `${endpoint.port}${endpoint.tls ? ' (TLS)' : ''}`],
            ['Username', device.name],
            ['Password, shown only now', device.password && <code key="password">{device.password}</code>],
            ['Certificate', download(`${device.name}.crt`, device.certificate)],
            ['Key, available only now', download(`${device.name}.key`, device.key)],
            ['Topics', device.topics.join(', ')],
            ['CA certificate', download('unio-ca.crt', endpoint?.ca)],
          ]}
        />
        {device.warnings.map((warning) => (
          <p key={warning} className="panel-body warn">
            {warning}
          </p>
        ))}
      </Panel>
      {endpoint && snippet && (
        <Panel title="What to paste">
          <div className="panel-body stack">
            <div className="tools">
              {endpoint.snippets.map((s) => (
                <Chip key={s.kind} on={s.kind === kind} onClick={() => setKind(s.kind)}>
                  {s.title}
                </Chip>
              ))}
            </div>
            <p className="muted">{snippet.help}</p>
            <Lines key={kind} text={snippet.text} what="the snippet" />
          </div>
        </Panel>
      )}
    </>
  )
}
