import { useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { useMay } from '../../app/session'
import { draftKey, draftOf } from '../flows/draft'

export function CreateFlow({ topic, data }: { topic: string; data: Uint8Array }) {
  const client = useQueryClient()
  return (
    useMay('flows:write') &&
    data.length > 0 && (
      <Link
        className="button quiet"
        to="/flows/flow"
        search={{ part: 'draft' }}
        onClick={() => client.setQueryData(draftKey, draftOf(topic, data))}
      >
        Create flow
      </Link>
    )
  )
}
