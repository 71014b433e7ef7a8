import { Panel } from '../../ui/panel'
import { Empty } from '../../ui/empty'

const lines = `plugin mosquitto_dynamic_security.so
plugin_opt_config_file /var/lib/unio/dynamic-security.json`

// Off says how dynamic security is switched on.
export function Off() {
  return (
    <Panel>
      <Empty title="Dynamic security is disabled">
        <p>
          Dynamic security lets you manage clients, groups and roles here, with immediate effect. Once enabled, it alone
          decides who may connect. To enable it, add these lines to unio.conf:
        </p>
        <pre className="mono" tabIndex={0}>
          {lines}
        </pre>
      </Empty>
    </Panel>
  )
}
