import { memo } from 'react'
import { bytes } from '../../format/number'
import { fromBase64, preview } from '../../format/payload'
import { recentTime } from '../../format/time'
import type { Came } from './messages'
import './topics.css'

const previewed = 400 // characters of Base64, which is more than a row can show

// previewOf returns the beginning of a payload in Base64 as one line.
export const previewOf = (payload?: string): string => (payload ? preview(fromBase64(payload.slice(0, previewed))) : '')

type RowProps = { m: Came; chosen: boolean; withTopic: boolean; choose: (m: Came) => void }

const MessageRow = memo(function MessageRow({ m, chosen, withTopic, choose }: RowProps) {
  return (
    <button type="button" className="came" aria-pressed={chosen} onClick={() => choose(m)}>
      <span className="faint">{recentTime(m.time)}</span>
      <span className="mono">
        {withTopic && <span className="muted">{m.topic} </span>}
        {previewOf(m.payload)}
      </span>
      <span className="faint">{m.messages > 1 ? `× ${m.messages}` : bytes(m.size)}</span>
    </button>
  )
})

type Props = { all: readonly Came[]; chosen?: Came; withTopics: boolean; choose: (m: Came) => void }

// MessageList has a line for each message, and lets the viewer choose one.
export function MessageList({ all, chosen, withTopics, choose }: Props) {
  return (
    <div className="came-list">
      {all.map((m) => (
        <MessageRow key={m.key} m={m} chosen={m.key === chosen?.key} withTopic={withTopics} choose={choose} />
      ))}
    </div>
  )
}
