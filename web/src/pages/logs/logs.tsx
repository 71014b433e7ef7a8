import { useQuery, useQueryClient } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { api, body, type Schemas } from '../../api/client'
import { useLiveState } from '../../api/live'
import { useAddress } from '../../app/where'
import { dateAndTime, timeOfDay } from '../../format/number'
import { MachineChoice } from '../../machines/choice'
import { Chip } from '../../ui/chip'
import { Check } from '../../ui/check'
import { Page } from '../../ui/page'
import { Panel } from '../../ui/panel'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import './logs.css'

type Line = Schemas['LogLine']

const levels = ['error', 'warning', 'notice', 'information', 'debug'] as const
const names: Record<Line['level'], string> = {
  error: 'Errors',
  warning: 'and warnings',
  notice: 'and notices',
  information: 'and information',
  debug: 'All',
}

const stamp = /^\d{10}: / // the time in front of a line, which stands beside it already
const kept = 5000 // lines
const often = 1000 // ms
const page = 500 // topics of one level that are asked for

// useLines follows the log. It asks only for the lines that it does not have.
function useLines(node?: string) {
  const client = useQueryClient()
  const moves = useLiveState() !== 'paused'
  return useQuery({
    queryKey: ['logs', node],
    queryFn: async () => {
      const old = client.getQueryData<Line[]>(['logs', node]) ?? []
      const after = old.at(-1)?.seq
      const { items } = await body(api.GET('/api/v1/logs', { params: { query: { node, after, limit: page } } }))
      return items.length === 0 ? old : [...old, ...items].slice(-kept)
    },
    refetchInterval: moves && often,
  })
}

export function Logs() {
  const [search, setSearch] = useAddress()
  const found = useLines(search.node)
  const [follow, setFollow] = useState(true)
  const end = useRef<HTMLDivElement>(null)
  const least = levels.indexOf((search.level ?? 'debug') as Line['level'])
  const text = (search.q ?? '').toLowerCase()
  const shown = found.data?.filter((l) => levels.indexOf(l.level) <= least && l.text.toLowerCase().includes(text))
  const last = shown?.at(-1)?.seq
  useEffect(() => {
    if (follow) {
      end.current?.scrollIntoView({ block: 'end' })
    }
  }, [follow, last])
  return (
    <Page title="Logs" note="the broker's log" fill>
      <div className="tools">
        <input
          className="input search"
          type="search"
          value={search.q ?? ''}
          aria-label="Search the log"
          placeholder="Filter lines"
          onChange={(e) => setSearch({ q: e.target.value })}
        />
        {levels.map((l) => (
          <Chip
            key={l}
            on={(search.level ?? 'debug') === l}
            onClick={() => setSearch({ level: l === 'debug' ? '' : l })}
          >
            {names[l]}
          </Chip>
        ))}
        <MachineChoice chosen={search.node} choose={(node) => setSearch({ node })} all="This node" />
        <Check label="Follow" checked={follow} onChange={setFollow} />
      </div>
      <Panel className="grid">
        <Loaded of={{ ...found, data: shown }}>
          {(lines) =>
            lines.length === 0 ? (
              <Empty title="No matching lines" />
            ) : (
              <div className="log mono" tabIndex={0} role="log" aria-label="Log" aria-live="off">
                {lines.map((l) => (
                  <div key={l.seq} className={l.level}>
                    <time title={dateAndTime(l.time)}>{timeOfDay(l.time)}</time>
                    <span>{l.text.replace(stamp, '')}</span>
                  </div>
                ))}
                <div ref={end} />
              </div>
            )
          }
        </Loaded>
      </Panel>
    </Page>
  )
}
