import { Link } from '@tanstack/react-router'
import { useState } from 'react'
import { useMay } from '../../app/session'
import { Button } from '../../ui/button'
import { Loaded } from '../../ui/loaded'
import { Empty } from '../../ui/empty'
import { Named } from './named'
import { Off } from './off'
import { useRun, useSecurity } from './security'
import { RoleRules } from './rolerules'

export function Roles() {
  const may = useMay('access:write')
  const found = useSecurity('roles')
  const run = useRun()
  const [making, setMaking] = useState(false)
  if (found.off) {
    return <Off />
  }
  return (
    <>
      <div className="tools">
        <span className="muted">
          A role is a list of rules.{' '}
          <Link to="/access" search={{ part: 'simulate' }}>
            Simulate
          </Link>{' '}
          shows which rule decides.
        </span>
        {may && (
          <Button className="right" onClick={() => setMaking(true)}>
            New role
          </Button>
        )}
      </div>
      <Loaded of={found}>
        {(all) =>
          all.length === 0 ? (
            <Empty title="No roles" />
          ) : (
            all.map((r) => <RoleRules key={r.rolename} of={r} may={may} run={run} />)
          )
        }
      </Loaded>
      {making && (
        <Named
          title="New role"
          make={(rolename) => ({ command: 'createRole', rolename })}
          close={() => setMaking(false)}
        />
      )}
    </>
  )
}
