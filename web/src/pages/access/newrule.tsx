import { useState } from 'react'
import { Field } from '../../ui/field'
import { Modal } from '../../ui/modal'
import { types } from './rolerules'
import { type Rule, useCommand } from './security'

const first: Rule = { acltype: 'publishClientSend', topic: '', priority: 0, allow: true }

// NewRule adds a rule to a role.
export function NewRule({ role, close }: { role: string; close: () => void }) {
  const [rule, setRule] = useState(first)
  const command = useCommand(close)
  return (
    <Modal
      title={`New rule for ${role}`}
      action="Add"
      busy={command.isPending}
      error={command.error}
      onClose={close}
      onSubmit={() => command.mutate([{ command: 'addRoleACL', rolename: role, ...rule }])}
    >
      <div className="form">
        <Field label="Decision">
          <select
            value={rule.allow ? 'allow' : 'deny'}
            onChange={(e) => setRule({ ...rule, allow: e.target.value === 'allow' })}
          >
            <option>allow</option>
            <option>deny</option>
          </select>
        </Field>
        <Field label="Action">
          <select value={rule.acltype} onChange={(e) => setRule({ ...rule, acltype: e.target.value })}>
            {Object.entries(types).map(([type, name]) => (
              <option key={type} value={type}>
                {name}
              </option>
            ))}
          </select>
        </Field>
        <div className="wide">
          <Field label="Topic filter" help="%u stands for the username, %c for the client id.">
            <input
              className="mono"
              required
              value={rule.topic}
              placeholder="home/%u/#"
              onChange={(e) => setRule({ ...rule, topic: e.target.value })}
            />
          </Field>
        </div>
        <Field label="Priority" help="Higher priorities are checked first.">
          <input
            type="number"
            value={rule.priority}
            onChange={(e) => setRule({ ...rule, priority: Number(e.target.value) })}
          />
        </Field>
      </div>
    </Modal>
  )
}
