import type { Schemas } from '../../api/client'

// placesOf returns where a new user can be stored.
export const placesOf = (all?: Schemas['FileUsers']): string[] => [
  ...(all?.files ?? []),
  ...(all?.console ? [all.console] : []),
]
