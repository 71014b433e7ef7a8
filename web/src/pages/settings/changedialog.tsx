import { useState } from 'react'
import { Field } from '../../ui/field'
import { Lines } from '../../ui/lines'
import { Modal } from '../../ui/modal'
import { Description } from './description'
import type { Option } from './options'
import { usePaste } from './paste'

// ChangeDialog writes the line that changes an option, and says where it goes.
export function ChangeDialog({ of: o, all, close }: { of: Option; all: Option[]; close: () => void }) {
  const [value, setValue] = useState(o.value)
  const section = all.filter((p) => p.section === o.section && p.of === o.of)
  const head = o.section === 'broker' ? undefined : section[0]
  const others = section.filter(
    (p) => p.name !== o.name && (p === head || p.origin === 'file') && p.name !== 'include_dir',
  )
  const line = `${o.name} ${value.trim()}`
  const { mistakes, modal } = usePaste([line], o === head ? [] : others.map((p) => `${p.name} ${p.value}`))
  const added = head && o !== head ? `Add it to unio.conf, below "${head.name} ${head.value}"` : 'Add it to unio.conf'
  return (
    <Modal wide title={o.name} onClose={close} {...modal}>
      <Field label="Value" help={<Description text={o.summary} />} error={mistakes?.[0]?.text}>
        <input className="mono" required value={value} onChange={(e) => setValue(e.target.value)} />
      </Field>
      {mistakes?.length === 0 && (
        <>
          <Lines text={line} what="the line" />
          <p className="break">
            {o.origin === 'file' ? `Replace line ${o.line} of ${o.file}` : added}. Then{' '}
            {o.restart ? 'restart the broker' : 'choose Reload'}.
            {(o.origin === 'command_line' || o.origin === 'environment') &&
              ` Also remove it from the ${o.origin.replace('_', ' ')}.`}
          </p>
        </>
      )}
    </Modal>
  )
}
