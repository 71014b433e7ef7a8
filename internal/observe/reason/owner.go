package reason

// Strangers is the owner of events whose tenant is not proven. No tenant has this name.
const Strangers = "(strangers)"

// Owner returns for whom an event counts where tenants share the room for events. It is empty for
// the broker's own clients. A refused client can name any tenant, and a new one each time, so all
// such refusals count as one owner.
func Owner(event Event, tenant string) string {
	if event == Refused && tenant != "" {
		return Strangers
	}
	return tenant
}
