import type { ComponentProps } from 'react'

type Props = { page?: string } & ComponentProps<'a'> // The page is a file in docs, and may have an anchor.

// ManualLink opens the manual that the broker serves. It uses another tab, so that a form keeps its content.
export function ManualLink({ page = '', ...rest }: Props) {
  return <a href={`./manual/${page}`} target="_blank" rel="noreferrer" {...rest} />
}
