import { dateAndTime } from '../../format/number'

// lacking names the messages that a stream may lack. qos is '0' if it has all acknowledged ones.
export const lacking = (qos?: string): string => (qos === '0' ? 'messages at QoS 0' : 'messages')

// cutWarning says from which time on a range of a stream is complete.
export const cutWarning = (before: string, qos?: string): string =>
  `The stream may lack ${lacking(qos)} from before ${dateAndTime(before)}, so the range is complete only from then on.`
