import { dateAndTime } from '../../format/number'

// cutWarning says from which time on a range of a stream is complete.
export const cutWarning = (before: string): string =>
  `The stream lacks messages from before ${dateAndTime(before)}, so the range is complete only from then on.`
