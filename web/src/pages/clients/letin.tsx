import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { api, body } from '../../api/client'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { placesOf } from '../access/places'
import { UserDialog } from '../access/userdialog'

// LetIn adds the user of a refused client, or sets the password.
export function LetIn({ name }: { name: string }) {
  const [open, setOpen] = useState(false)
  const may = useMay('access:write')
  const { data } = useQuery({ queryKey: ['users'], queryFn: () => body(api.GET('/api/v1/users')), enabled: may })
  if (!may || !data || placesOf(data).length === 0) {
    return null
  }
  const known = data.items.find((u) => u.name === name)
  return (
    <>
      <Button onClick={() => setOpen(true)}>{known ? 'Set password' : 'Add user'}</Button>
      {open && <UserDialog of={known} suggested={name} all={data} close={() => setOpen(false)} />}
    </>
  )
}
