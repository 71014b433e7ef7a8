import { useMutation } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { bytes } from '../../format/number'
import { Button } from '../../ui/button'
import { save } from '../../ui/save'
import { sayError } from '../../ui/toast'
import { fetchMessages, type Selection } from './entries'
import { exportFile, type Format } from './exportfile'

const pageSize = 10_000

// Export downloads all messages of a selection, the oldest first. Leaving the page cancels it.
export function Export({ name, selection }: { name: string; selection: Selection }) {
  const [size, setSize] = useState(0)
  const running = useRef<AbortController>(undefined)
  useEffect(() => () => running.current?.abort(), [])
  const download = useMutation({
    mutationFn: async (format: Format) => {
      running.current = new AbortController()
      const { signal } = running.current
      setSize(0)
      const fetchPage = (cursor?: string) =>
        fetchMessages(name, { ...selection, format, limit: pageSize, cursor }, signal)
      save(`${name}.${format}`, await exportFile(fetchPage, format, setSize))
    },
    onError: (error) => error.name === 'AbortError' || sayError(error),
  })
  if (download.isPending) {
    return (
      <div className="tools">
        <span className="muted" role="status">
          Exporting: {bytes(size)}
        </span>
        <Button onClick={() => running.current?.abort()}>Cancel</Button>
      </div>
    )
  }
  return (
    <div className="tools">
      <Button onClick={() => download.mutate('jsonl')}>Export JSON lines</Button>
      <Button onClick={() => download.mutate('csv')}>Export CSV</Button>
    </div>
  )
}
