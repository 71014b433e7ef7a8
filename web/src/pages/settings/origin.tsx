import type { Option } from './options'

const from: Record<Exclude<Option['origin'], 'file'>, string> = {
  default: 'default',
  command_line: 'command line',
  environment: 'environment',
}

export function Origin({ of: o }: { of: Option }) {
  return o.origin === 'file' ? (
    <span title={o.file}>
      {o.file?.split(/[/\\]/).at(-1)}, line {o.line}
    </span>
  ) : (
    <>{from[o.origin]}</>
  )
}
