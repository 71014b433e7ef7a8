import type { Schemas } from '../../api/client'
import { exact, plural } from '../../format/number'

// A Tally is the sum of the answers to a dry run on a range of a stream.
export type Tally = Schemas['FlowRangeResult'] & { steps: Schemas['FlowStep'][] }

const shownSteps = 20

// addAnswer adds the next part of a range to the tally of the earlier parts.
export function addAnswer(
  old: Tally | undefined,
  part: Schemas['FlowRangeResult'],
  steps: Schemas['FlowStep'][],
): Tally {
  if (!old) {
    return { ...part, steps }
  }
  return {
    ...old,
    stream: part.stream,
    next: part.next,
    first: old.first ?? part.first,
    last: part.last ?? old.last,
    read: old.read + part.read,
    passed: old.passed + part.passed,
    results: old.results + part.results,
    failed: old.failed + part.failed,
    steps: [...old.steps, ...steps].slice(0, shownSteps),
  }
}

// verdictOf says in a sentence how often the flow would have fired in a period, such as "in the last week".
export function verdictOf({ read, passed, next }: Tally, period: string): string {
  const when = next ? 'in the part that was read so far' : period
  if (read === 0) {
    return `No stored message matches FROM ${when}.`
  }
  if (passed === 0) {
    return `This flow would not have fired ${when}.`
  }
  return `This flow would have fired ${passed === 1 ? 'once' : `${exact(passed)} times`} ${when}.`
}

// failuresOf says for how many messages the statement has failed, or returns ''.
export const failuresOf = ({ failed }: Tally): string =>
  failed > 0 ? `The statement failed for ${plural(failed, 'message')}.` : ''
