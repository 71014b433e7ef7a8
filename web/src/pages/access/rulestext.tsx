import { useAddress } from '../../app/where'

// RulesText numbers the lines of a file, and marks the one that the address names.
export function RulesText({ file, text, wrap }: { file: string; text: string; wrap?: boolean }) {
  const [search] = useAddress()
  return (
    <div className="panel-body rules">
      <pre tabIndex={0} className={wrap ? 'wrap' : undefined}>
        {text
          .replace(/\n$/, '')
          .split('\n')
          .map((line, i) => (
            <span
              key={i}
              data-line={i + 1}
              className={search.file === file && search.line === String(i + 1) ? 'decides' : undefined}
            >
              {line || ' '}
            </span>
          ))}
      </pre>
    </div>
  )
}
