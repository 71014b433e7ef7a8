import { acceptCompletion, autocompletion, type Completion } from '@codemirror/autocomplete'
import { history, historyKeymap, standardKeymap } from '@codemirror/commands'
import { bracketMatching } from '@codemirror/language'
import type { Extension } from '@codemirror/state'
import { Decoration, EditorView, keymap } from '@codemirror/view'
import { tokens } from './sql'

const theme = EditorView.theme({
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller, .cm-tooltip.cm-tooltip-autocomplete > ul': {
    font: '13px/20px var(--mono)',
    fontVariantLigatures: 'none',
  },
  '.cm-content': { minHeight: '120px', padding: '10px 6px', caretColor: 'var(--text)' },
  '.cm-tooltip': { border: '1px solid var(--line-strong)', background: 'var(--raised)' },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { background: 'var(--accent-soft)', color: 'inherit' },
  '.cm-completionDetail': { margin: 0, fontStyle: 'normal' },
  '&.cm-focused .cm-matchingBracket': { background: 'var(--accent-soft)' },
  '.keyword': { color: 'var(--accent)' },
  '.literal': { color: 'var(--ok)' },
  '.call': { color: 'var(--out)' },
  '.faint, .cm-completionDetail': { color: 'var(--muted)' },
  '.mistake': { textDecoration: 'underline wavy var(--bad)' },
})

const colours = EditorView.decorations.compute(['doc'], ({ doc }) =>
  Decoration.set(
    tokens(doc.toString())
      .filter((t) => t.kind)
      .map((t) => Decoration.mark({ class: t.kind }).range(t.from, t.to)),
  ),
)

// If Chromium replaces a selection itself, it keeps the colour with an inline style, against the policy.
const typeOver = EditorView.domEventHandlers({
  beforeinput(e, view) {
    if (e.inputType !== 'insertText' || !e.data || view.state.selection.main.empty) {
      return false
    }
    view.dispatch(view.state.replaceSelection(e.data), { userEvent: 'input.type', scrollIntoView: true })
    return true
  },
})

export const basics = (label: string): Extension => [
  theme,
  colours,
  typeOver,
  history(),
  bracketMatching(),
  EditorView.lineWrapping,
  keymap.of([{ key: 'Tab', run: acceptCompletion }, ...standardKeymap, ...historyKeymap]),
  EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
]

// completion offers words outside of literals and comments.
export const completion = (all: readonly Completion[]): Extension =>
  autocompletion({
    icons: false,
    interactionDelay: 0,
    override: [
      ({ state, pos }) => {
        const begun = tokens(state.sliceDoc(0, pos)).at(-1)?.text.toLowerCase() ?? ''
        const options = all.filter((w) => w.label.toLowerCase().startsWith(begun))
        return begun.length < 2 || options[0]?.label.length === begun.length
          ? null
          : { from: pos - begun.length, options, filter: false }
      },
    ],
  })

// underline marks the token at the line and column that an error names.
export function underline(error: string): Extension {
  const [line, column] = error.match(/\d+/g)?.map(Number) ?? []
  if (!line || !column) {
    return []
  }
  return EditorView.decorations.compute(['doc'], ({ doc }) => {
    const at = doc.line(Math.min(line, doc.lines)).from + column - 1
    const token = tokens(doc.toString()).findLast((t) => t.from <= at && t.text.trim())
    return Decoration.set(token ? Decoration.mark({ class: 'mistake' }).range(token.from, token.to) : [])
  })
}
