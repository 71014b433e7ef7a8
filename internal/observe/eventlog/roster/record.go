package roster

import (
	"strings"
	"time"
	"unique"

	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// A record is a Client as a Roster keeps it. Each connection has one, so it is small. Only inFile
// changes once the Roster has it. Client and Entry explain its other flags.
type record struct {
	timeline.Visit
	mountPoint unique.Handle[string]

	returning, oneTime, elsewhere, forgotten bool
	// assigned says that the broker has made up the id. Such a client is never saved.
	assigned bool
	// inFile says that the file may have an entry of the client. Roster.mu guards it.
	inFile bool
	// patience is for how many seconds the client may be away before it is missing.
	patience uint16
}

func (c *record) key() Key { return Key{c.Client(), c.mountPoint.Value()} }

func (c *record) describe() Client {
	e := c.Event()
	return Client{
		Key: c.key(), Seq: e.Seq, Time: e.Time.UTC(), Connected: c.IsConnect(),
		Tenant: e.Tenant, User: e.User, Address: e.Address, Listener: e.Listener,
		Cause: e.Cause, By: e.By, Reason: e.Reason, Code: e.Code, KeepAlive: e.KeepAlive,
		Returning: c.returning, OneTime: c.oneTime, Elsewhere: c.elsewhere,
	}
}

// lostEnd is the reason for a disconnect that the timeline has given up before it was read.
var lostEnd = reason.Reason{
	Cause: "unknown", Text: "the reason was lost, because too many events came at once",
}

// follow decides what kind of client c is, given its previous record, which may be nil.
func (c *record) follow(previous *record, hasAssignedID bool) {
	if previous != nil {
		hadLeft := !previous.IsConnect() && previous.Cause() != lostEnd.Cause
		c.returning = previous.returning || c.IsConnect() || hadLeft
		c.learnPatience(previous)
	}
	if c.returning {
		return
	}
	c.assigned = hasAssignedID
	if previous != nil {
		c.oneTime = hasAssignedID || previous.oneTime
	} else {
		c.oneTime = hasAssignedID || generatedID.MatchString(c.Client())
	}
	// A program that ends closes its connection. What falls silent is a device, whatever its id.
	c.oneTime = c.oneTime && c.Cause() != causeSilence
}

// ended returns the record of a connection that has ended at a time, unless that is before its
// start.
func (c *record) ended(why *reason.Reason, at time.Time) *record {
	end := *c
	end.Visit = c.Ended(why, at)
	return &end
}

// hasUUID reports whether an id ends like those that the broker assigns.
func hasUUID(id string) bool {
	const length, dashes = 36, 4
	return len(id) >= length && strings.Count(id[len(id)-length:], "-") == dashes
}
