package api

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// A device stands for a client, or for all clients of one address and user whose ids differ only in
// an end that looks random.
type device struct{ tenant, id, user, address string }

func deviceOf(tenant, id, user, address string) device {
	if stem := stemOf(id); stem != id && address != "" {
		return device{tenant, stem, user, address}
	}
	return device{tenant: tenant, id: id}
}

// randomEnd matches the random end of an id: four or more hexadecimal digits with their dashes, as
// in ESP8266Client-3f2a or a UUID, or a long run of letters and digits, as Mosquitto's clients
// have.
var randomEnd = lazyregexp.New(`[0-9A-Za-z]{16,}$|[0-9A-Fa-f]{3,}(?:-?[0-9A-Fa-f])+$`)

// stemOf returns an id without an end that looks random. Serial numbers look like that, too, so
// only ids from one address with the same stem are likely to be of one device.
func stemOf(id string) string {
	if at := randomEnd.FindStringIndex(id); at != nil {
		return id[:at[0]]
	}
	return id
}

// Device returns a name that is the same for all client ids of one device.
func (f *Finding) Device() string {
	d := deviceOf(f.Tenant, f.Client, f.User, f.Address)
	if d.address == "" {
		return d.id
	}
	return d.id + "\x00" + d.user + "\x00" + d.address
}

// markLockedOut marks the problems of devices that the rules do not let work as important.
// Strangers are refused all day, so a refusal counts only for a device that was let in before.
func (o *Operations) markLockedOut(all []Finding) {
	var known map[device]bool
	for i := range all {
		switch f := &all[i]; {
		case f.Severity == SeverityInfo:
		case f.Kind == string(reason.Denied):
			f.Important = true
		case f.Kind == string(reason.Refused) && f.Client != "":
			if known == nil {
				known = o.knownDevices()
			}
			f.Important = known[deviceOf(f.Tenant, f.Client, f.User, f.Address)] ||
				known[device{tenant: f.Tenant, id: f.Client}]
		}
	}
}

// knownDevices returns the devices that the timeline has seen connected.
func (o *Operations) knownDevices() map[device]bool {
	known := make(map[device]bool)
	filter := timeline.Filter{
		Events: []reason.Event{reason.Connected, reason.Disconnected}, PerTenant: eventsOfTenant,
	}
	for _, e := range o.Timeline.Events(filter, eventsToSee) {
		known[device{tenant: e.Tenant, id: e.Client}] = true
		known[deviceOf(e.Tenant, e.Client, e.User, hostOf(e.Address))] = true
	}
	return known
}

// firstOfEachDeviceFirst moves the further findings of a device to the end, and before them those
// that are not important. Otherwise it keeps the order.
func firstOfEachDeviceFirst(all []Finding) []Finding {
	var important, others, further []Finding
	seen := make(map[[3]string]bool)
	for _, f := range all {
		key := [3]string{f.Tenant, cmp.Or(f.Device(), f.Subject), f.Cause}
		switch {
		case seen[key]:
			further = append(further, f)
		case f.Important:
			important = append(important, f)
		default:
			others = append(others, f)
		}
		seen[key] = true
	}
	return slices.Concat(important, others, further)
}
