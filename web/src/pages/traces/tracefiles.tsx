const formats = [
  ['pcapng', 'Wireshark'],
  ['text', 'text'],
  ['json', 'JSON'],
] as const

export function TraceFiles({ id }: { id: number }) {
  return (
    <span className="tools">
      {formats.map(([format, name]) => (
        <a
          key={format}
          href={`./api/v1/traces/${id}/records?format=${format}`}
          download={`trace-${id}.${format === 'text' ? 'txt' : format}`}
        >
          {name}
        </a>
      ))}
    </span>
  )
}
