import { Link } from '@tanstack/react-router'
import { useMayEverywhere } from '../../app/session'

// AddDeviceLink is there for the operators who may add a device.
export function AddDeviceLink() {
  return (
    useMayEverywhere('access:write') && (
      <Link className="button main" to="/clients/add">
        Add a device
      </Link>
    )
  )
}
