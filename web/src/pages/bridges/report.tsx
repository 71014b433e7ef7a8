import type { Schemas } from '../../api/client'
import { Lines } from '../../ui/lines'
import { State } from '../../ui/state'

const reveal = (e: HTMLElement | null): void => e?.scrollIntoView({ block: 'nearest' })

export function Report({ of: r }: { of: Schemas['BridgeReport'] }) {
  return (
    <div role="status" ref={reveal}>
      <State kind={r.ok ? 'on' : 'bad'}>{r.ok ? 'The test passed.' : 'The test failed.'}</State>
      <Lines text={r.steps} what="the steps" />
    </div>
  )
}
