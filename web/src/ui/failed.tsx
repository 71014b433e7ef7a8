import { told } from '../api/client'
import { Button } from './button'

export function Failed({ error, again }: { error: unknown; again?: () => void }) {
  return (
    <div className="empty" role="alert">
      <b>Something went wrong</b>
      <p>{told(error)}</p>
      {again && <Button onClick={again}>Retry</Button>}
    </div>
  )
}
