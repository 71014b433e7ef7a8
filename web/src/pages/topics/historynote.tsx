import { Link } from '@tanstack/react-router'
import { told } from '../../api/client'
import { exact } from '../../format/number'
import { branchOf } from '../streams/filters'
import { KeepHistory } from '../streams/keephistory'
import type { Past } from '../streams/past'
import { covering, useStreams } from '../streams/queries'

// HistoryNote says which streams the earlier messages of a filter are from, or offers to keep them.
export function HistoryNote({ filter, past }: { filter: string; past: Past }) {
  const streams = useStreams().data?.items
  if (!streams) {
    return null
  }
  const covered = covering(streams, filter).length > 0
  const branch = branchOf(filter)
  return (
    <div className="panel-body history-note tools muted">
      {past.error && (
        <span className="bad break" role="alert">
          Earlier messages cannot be read: {told(past.error)}
        </span>
      )}
      {past.streams.length > 0 && !past.loading && (
        <p className="break">
          {exact(past.messages.length)} from the history. Search and export:
          {past.streams.map((name) => (
            <span key={name}>
              {' '}
              <Link to="/streams/stream" search={{ name, filter }}>
                {name}
              </Link>
            </span>
          ))}
        </p>
      )}
      {covered && past.streams.length === 0 && <span>Viewing the history requires the operator role.</span>}
      {!covered && (
        <KeepHistory filter={branch}>
          Keep history of <span className="mono">{branch}</span>
        </KeepHistory>
      )}
    </div>
  )
}
