import { Link } from '@tanstack/react-router'
import { useMemo } from 'react'
import type { TappedMessage } from '../../api/live'
import { useTenant } from '../../app/session'
import { dateAndTime } from '../../format/number'
import { fromBase64 } from '../../format/payload'
import { Payload } from '../../ui/payload'
import { mountOf, tenantAt } from '../tenants/mount'

// StoredMessage shows a message of a stream in full, with its time and its publisher.
export function StoredMessage({ of: m, tenant }: { of: TappedMessage; tenant?: string }) {
  const mount = useTenant() ? undefined : mountOf(tenant ?? tenantAt(m.topic))
  const data = useMemo(() => fromBase64(m.payload), [m.payload])
  return (
    <div>
      <p className="muted break">
        {dateAndTime(m.time)}, QoS {m.qos}
        {m.retain && ', retained'}
        {m.client && (
          <>
            , from{' '}
            <Link to="/clients/client" search={{ id: m.client, mount }}>
              {m.client}
            </Link>
          </>
        )}
      </p>
      <Payload data={data} size={m.size} />
    </div>
  )
}
