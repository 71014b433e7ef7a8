import type { Schemas } from '../../api/client'

export type Keys = Record<string, unknown>
export type Key = Schemas['ProductKey']

// The broker describes the keys of connectors and their actions. These are the others.

export const publishing: Key[] = [
  { key: 'topic', label: 'Topic', example: 'alarms/${clientid}', required: true },
  { key: 'payload', label: 'Payload (default: the result as JSON)', example: '' },
  { key: 'qos', label: 'QoS', example: 1 },
  { key: 'retain', label: 'Retain', example: false },
]

export const queueing: Key[] = [
  { key: 'name', label: 'Action name', example: '' },
  { key: 'workers', label: 'Workers', example: 8 },
  { key: 'order_by', label: 'Order by', example: 'topic' },
  { key: 'timeout', label: 'Timeout', example: '30s' },
  { key: 'max_age', label: 'Maximum age', example: '' },
  { key: 'max_queued_messages', label: 'Queue limit', example: 1000000 },
  { key: 'queue_full', label: 'When the queue is full', example: 'drop' },
  { key: 'store_qos0', label: 'Store QoS 0', example: false },
  { key: 'start', label: 'Start (earliest: first the messages of a stream)', example: '' },
  { key: 'start_stream', label: 'Stream to start from', example: '' },
]

// mistakeOf finds the part of the broker's error that is about a key.
export function mistakeOf(error: Error | null | undefined, key: string): string | undefined {
  return error?.message
    .split(/; (?=\w+: )/)
    .find((part) => part.startsWith(key + ': '))
    ?.slice(key.length + 2)
}
