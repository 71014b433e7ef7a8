package metering

import "slices"

// Purpose says what Memory is needed for. Its value is the number of sixteenths of a limit that it
// may fill. So an account that is full of messages can still subscribe and log in, and clean up.
type Purpose int64

// The purposes.
const (
	// ForMessage is for a retained message, or one in the queue of a store without a disk.
	ForMessage Purpose = 12
	// ForStoredSession is for a new stored session, and for what such a session keeps.
	ForStoredSession     Purpose = 14
	ForCleanSubscription Purpose = 15
	ForLogin             Purpose = 16
)

// Allows reports whether so many bytes are within the part of a limit that the purpose may fill.
func (p Purpose) Allows(bytes, limit int64) bool { return bytes <= p.of(limit) }

func (p Purpose) of(limit int64) int64 { return limit * int64(p) / int64(ForLogin) }

// CheckMemory returns an error if so many more bytes of Memory do not fit. What is stored beyond
// its own part, because a limit is new or lower, does not take the room of connections.
func (m *Meter) CheckMemory(p Purpose, bytes int64) error {
	for _, l := range m.limits.Load()[Memory] {
		used := l.account.used[Memory].Load()
		if p > ForStoredSession {
			used = min(used, ForStoredSession.of(l.Max)+l.account.ephemeral.Load())
		}
		if !p.Allows(used+bytes, l.Max) {
			return l.Exceeded()
		}
	}
	return nil
}

// SmallBuffer is how many Buffered bytes a connection may always hold in each direction. The Memory
// of the connection includes them.
const SmallBuffer = 2 << 10

// LimitsBuffers reports whether there is a limit for Buffered.
func (m *Meter) LimitsBuffers() bool { return len(m.limits.Load()[Buffered]) > 0 }

// CheckBacklog returns an error unless a connection may have so many bytes waiting for its client.
// That is at most what its accounts have left. So one client that stalls gets half of a limit, and
// those who keep up always find room.
func (m *Meter) CheckBacklog(bytes int64) error {
	if l := m.backlogLimit(bytes); l != nil {
		return l.Exceeded()
	}
	return nil
}

// AllowsBacklog reports whether CheckBacklog would return nil, and counts nothing.
func (m *Meter) AllowsBacklog(bytes int64) bool { return m.backlogLimit(bytes) == nil }

func (m *Meter) backlogLimit(bytes int64) *accountLimit {
	if bytes <= SmallBuffer {
		return nil
	}
	all := m.limits.Load()[Buffered]
	for i := range all {
		if l := &all[i]; bytes > l.Max-l.account.used[Buffered].Load() {
			return l
		}
	}
	return nil
}

// CheckBuffered returns an error if an account has more Buffered bytes than it may.
func (m *Meter) CheckBuffered() error { return m.checkBuffered(100) }

// CheckOverdraft returns an error if an account has half as many again.
func (m *Meter) CheckOverdraft() error { return m.checkBuffered(150) }

func (m *Meter) checkBuffered(percent int64) error {
	for _, l := range m.limits.Load()[Buffered] {
		if l.account.used[Buffered].Load() > l.Max*percent/100 {
			return l.Exceeded()
		}
	}
	return nil
}

// lightShare says that an account is light while it uses one part in so many of its limits.
const lightShare = 16

// IsLight reports whether the accounts have limits for Memory and Buffered, and use little of them.
func (m *Meter) IsLight() bool {
	all := m.limits.Load()
	for r := range byteResources {
		heavy := func(l accountLimit) bool { return l.account.used[r].Load() > l.Max/lightShare }
		if len(all[r]) == 0 || slices.ContainsFunc(all[r], heavy) {
			return false
		}
	}
	return true
}

// MayReadAhead reports whether a store may keep so many more bytes in memory that it could also
// read again later. It gets half of a limit, so that it never crowds out what would be lost.
func (m *Meter) MayReadAhead(bytes int64) bool {
	for _, l := range m.limits.Load()[Buffered] {
		if l.account.used[Buffered].Load()+bytes > l.Max/2 {
			return false
		}
	}
	return true
}

// OutrunsStore reports whether the unfinished transactions of an account are larger than one part
// in n of its limit for Buffered.
func (m *Meter) OutrunsStore(n int64) bool { return m.writeLimit(n) != nil }

// CheckWrites returns an error if they are larger than the whole limit.
func (m *Meter) CheckWrites() error {
	if l := m.writeLimit(1); l != nil {
		return l.Exceeded()
	}
	return nil
}

func (m *Meter) writeLimit(n int64) *accountLimit {
	all := m.limits.Load()[Buffered]
	for i := range all {
		if l := &all[i]; l.account.uncommitted.Load() > l.Max/n {
			return l
		}
	}
	return nil
}
