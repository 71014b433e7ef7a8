import { useQueryClient } from '@tanstack/react-query'
import { api, type Schemas } from '../../api/client'
import { useMay } from '../../app/session'
import { bytes } from '../../format/number'
import { Remove } from '../flows/remove'

type Props = { bridge: string; of: NonNullable<Schemas['BridgeStatus']['oldest']> }

// Oldest shows the message that a stuck bridge would send next, and drops it on request.
export function Oldest({ bridge, of: m }: Props) {
  const client = useQueryClient()
  const mayAct = useMay('clients:act')
  const drop = async () => {
    await api.DELETE('/api/v1/bridges/{id}/messages/{message}', { params: { path: { id: bridge, message: m.id } } })
    await client.invalidateQueries({ queryKey: ['bridges'] })
  }
  return (
    <div className="panel-body tools">
      <span className="muted break">
        Next in the queue: <span className="mono">{m.topic}</span>, {bytes(m.bytes)}
      </span>
      {mayAct && (
        <Remove key={m.id} label="Drop this message" title="Drop the oldest message?" remove={drop}>
          {`The message on ${m.topic} is lost. The other messages stay in the queue.`}
        </Remove>
      )}
    </div>
  )
}
