import { told } from '../../api/client'
import { exact } from '../../format/number'
import { branchOf } from '../streams/filters'
import { KeepHistory } from '../streams/keephistory'
import type { Past } from '../streams/past'
import { covering, useSources } from '../streams/queries'
import { SourceLinks } from '../streams/sourcelinks'

// HistoryNote says which streams the earlier messages of a filter are from, or offers to keep them.
export function HistoryNote({ filter, past }: { filter: string; past: Past }) {
  const streams = useSources(filter)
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
          <SourceLinks of={past.streams} filter={filter} />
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
