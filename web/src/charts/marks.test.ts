import { expect, test } from 'vitest'
import type { Schemas } from '../api/client'
import { byImportance } from '../ui/chartoptions'
import { ofIncident, ofStart, restartsOf } from './marks'

const time = '1970-01-01T00:01:00Z'

const markOf = (problem: Pick<Schemas['Incident'], 'kind' | 'severity' | 'cause'>) =>
  ofIncident({ key: '', summary: '', since: time, times: 1, ...problem })

test('a crash or a lost node names the marks around it', () => {
  const marks = [
    ofStart({ time }),
    markOf({ kind: 'slow', severity: 'warning' }),
    markOf({ kind: 'dropped', severity: 'error' }),
    markOf({ kind: 'machine', severity: 'warning' }),
    markOf({ kind: 'broker', severity: 'warning', cause: 'crash' }),
  ]
  const titles = byImportance(marks).map((m) => m.title)
  expect(titles).toEqual(['Crash', 'Cluster', 'Dropped messages', 'Slow consumer', 'Start'])
})

test('the start of one node does not break the line of a topic', () => {
  expect(restartsOf([ofStart({ time }), ofStart({ time, node: 'b' })])).toEqual([60])
})
