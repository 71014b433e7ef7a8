import { plural } from '../../format/number'
import type { Omissions } from './entries'

// A number that keeps its digits is an object too, but is not written as one.
const hasColumns = (result: unknown): result is Record<string, unknown> => JSON.stringify(result).startsWith('{')

const textOf = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value ?? null))

// tableOf returns the results of a statement with aggregates as texts in columns.
export function tableOf(results: readonly unknown[]): { head: string[]; rows: string[][] } {
  const rows = results.map((result): Record<string, unknown> => (hasColumns(result) ? result : { value: result }))
  const head = [...new Set(rows.flatMap((row) => Object.keys(row)))]
  return { head, rows: rows.map((row) => head.map((name) => textOf(row[name]))) }
}

// warningsOf returns a sentence for each kind of thing that the aggregates lack.
export function warningsOf({ missed, skipped, failed, failure }: Omissions): string[] {
  const all: string[] = []
  if (missed > 0) {
    all.push(`The results may be incomplete: the stream dropped ${plural(missed, 'message')} during the search.`)
  }
  if (skipped > 0) {
    all.push(`min, max, avg and sum have left out ${plural(skipped, 'value')}, because they take only numbers.`)
  }
  if (failed > 0) {
    all.push(
      `The aggregates leave out ${plural(failed, 'message')} for which the statement has failed, first on ${failure}`,
    )
  }
  return all
}
