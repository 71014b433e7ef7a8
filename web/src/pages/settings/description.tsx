import { ManualLink } from '../../ui/manuallink'
import './settings.css'

// The descriptions of options use two kinds of Markdown: `code`, and [links](page.md).
const markup = /(`[^`]+`|\[[^\]]+]\([^)\s]+\))/

function partOf(text: string, key: number) {
  const [, label, target] = /^\[([^\]]+)]\(([^)\s]+)\)$/.exec(text) ?? []
  if (label && target) {
    return (
      <ManualLink key={key} page={target.startsWith('#') ? `unio.conf.md${target}` : target}>
        {label.replaceAll('`', '')}
      </ManualLink>
    )
  }
  return /^`[^`]+`$/.test(text) ? <code key={key}>{text.slice(1, -1)}</code> : text
}

// Description shows what an option does.
export function Description({ text }: { text: string }) {
  return <span className="description">{text.split(markup).map(partOf)}</span>
}
