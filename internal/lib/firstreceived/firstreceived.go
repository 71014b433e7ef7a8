// Package firstreceived reads and writes the user property in which a message that has waited for
// a bridge says when the first broker has received it. All dates are milliseconds since 1970, and
// properties have the form of mqtt.Properties.AppendForwarded.
package firstreceived

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/uniomq/unio/mqtt"
)

// Property is the name of the user property. Its value is the date as a decimal number.
const Property = "unio-received"

// longestWait is a year. An older date is more likely from a clock that was never set.
const longestWait = 365 * 24 * 60 * 60 * 1000

// Of returns when the first broker has received a message that has arrived here at a date. Any
// client can write the property, so the result is arrival itself unless the property has a date in
// the year before that.
func Of(properties []byte, arrival int64) int64 {
	if !bytes.Contains(properties, []byte(Property)) {
		return arrival
	}
	users := decode(properties).User
	i := slices.IndexFunc(users, isProperty)
	if i < 0 {
		return arrival
	}
	date, err := strconv.ParseInt(string(users[i].Value), 10, 64)
	if err != nil || date > arrival || date < arrival-longestWait {
		return arrival
	}
	return date
}

// With returns a copy of properties that has this date, and no other one.
func With(properties []byte, date int64) []byte {
	p := decode(properties)
	p.User = slices.DeleteFunc(p.User, isProperty)
	p.AddUser(Property, strconv.FormatInt(date, 10))
	return p.AppendForwarded(nil)
}

func isProperty(u mqtt.UserProperty) bool { return string(u.Name) == Property }

func decode(properties []byte) *mqtt.Properties {
	p := new(mqtt.Properties)
	if err := p.DecodeForwarded(properties); err != nil {
		p.Reset() // This does not happen, because the broker has encoded them.
	}
	return p
}
