package roster

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/observe/reason"
)

// A client is one-time if its id is made up for each run, so that it never returns. Some ids show
// that by their form. The others show it by coming in a series.

// generatedID matches the ids that known tools and libraries make up for each run. An id that only
// looks random is not among them, because the serial numbers of devices look like that, too.
var generatedID = lazyregexp.New(`^(?:` + strings.Join([]string{
	`mosq[-/].{18}`, `mosq(?:pub|sub)[|/]\d+-.*`, // Mosquitto's commands, and ours with MQTT 3.1
	`(?:mqttjs_|mqttx_|mqtt-explorer-)[0-9a-f]{8}`,
	`nodered_?[0-9a-f]{16}`,
	`paho\d{10,}`, `paho/[0-9A-F]{18}`,
	`bench-[0-9a-f]{8}-\w+`, `unio-migrate-\w{8}`,
}, "|") + `)$`)

// seriesLength is how many clients a series needs before they are one-time.
const seriesLength = 3

var (
	causeGoodbye = reason.Word(broker.EndDisconnect)
	causeSilence = reason.Word(broker.EndKeepAlive)
)

// A series has the clients of one user and address that have connected once, never together, and
// have left with DISCONNECT and without a session.
type series struct {
	length int
	// first has the disconnects while there are fewer than seriesLength.
	first []*record
	last  *record
}

// seriesKey stands for the user and the address of a client.
func seriesKey(c *record) hash {
	type source struct {
		mountPoint, user string
		address          netip.Addr
	}
	return hash(maphash.Comparable(seed, source{c.mountPoint.Value(), c.User(), c.IP()}))
}

// IsOneTime reports whether a client is not expected back.
func (r *Roster) IsOneTime(key Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.clients[key.hash()]; c != nil {
		return c.oneTime
	}
	return generatedID.MatchString(key.ID)
}

// followSeries updates the series of a client with its new record. The caller holds mu.
func (r *Roster) followSeries(c, previous *record) {
	switch {
	case previous == nil || previous.returning:
	case c.returning:
		// The ids of this user and address do return. Those that are one-time already stay so.
		if previous.Cause() == causeGoodbye {
			delete(r.series, seriesKey(previous))
		}
	case c.oneTime || !previous.IsConnect():
	case c.Cause() == causeGoodbye && r.resumed && !r.options.HasSession(c.key()):
		r.extendSeries(c, previous.Seq)
	}
}

// extendSeries adds a goodbye whose connection has begun at a Seq. The caller holds mu.
func (r *Roster) extendSeries(c *record, began uint64) {
	s := r.seriesOf(c)
	if s.last != nil && s.last.Seq > began {
		if s.length < seriesLength { // Those that were connected together with c are no members.
			s.first = slices.DeleteFunc(s.first, func(end *record) bool { return end.Seq > began })
			s.length = len(s.first)
		}
		return
	}
	s.length, s.last = s.length+1, c
	if s.length < seriesLength {
		s.first = append(s.first, c)
		return
	}
	c.oneTime = true
	for _, end := range s.first {
		if listed := r.clients[end.key().hash()]; listed != nil && listed.Seq == end.Seq {
			member := *listed
			member.oneTime = true
			r.put(&member)
		}
	}
	s.first = nil
}

// seriesOf returns the series of a client, which may be new. The caller holds mu.
func (r *Roster) seriesOf(c *record) *series {
	key := seriesKey(c)
	if s := r.series[key]; s != nil {
		return s
	}
	if len(r.series) >= r.Limit()/oneTimeDivisor {
		for other := range r.series { // The order of a map makes it a random one.
			delete(r.series, other)
			break
		}
	}
	r.series[key] = new(series)
	return r.series[key]
}

// restoreSeries finds the series of earlier runs again. The caller holds mu.
func (r *Roster) restoreSeries() {
	for _, c := range r.clients {
		if !c.oneTime || c.Cause() != causeGoodbye || generatedID.MatchString(c.Client()) {
			continue
		}
		s := r.seriesOf(c)
		s.length++
		if s.last == nil || c.Seq > s.last.Seq {
			s.last = c
		}
	}
}
