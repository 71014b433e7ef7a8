// Package clusterlevel is the one table of the levels of a cluster that the code tells apart.
//
// The nodes of a cluster may run two releases while they are upgraded one after the other. They use
// the highest level that all of them know, up to wire.Newest. So a node may use what a constant
// names only if cluster.Part.Level is at least that constant. See ADR 62.
//
// docs/formats.md has the release of each level. Level 8 has brought the field of the mesh's hello
// that names a level, which earlier releases ignore.
package clusterlevel

// Oldest is the lowest level at which a cluster serves, that of release 0.6.0. So nothing that runs
// in a started server asks for a level up to this one.
const Oldest = 7

// Serves reports whether the nodes of a cluster at a level serve clients.
func Serves(level int) bool { return level >= Oldest }

// The logs may have entries of any level, and all replicas must get the same result from them.
// These are the levels at which that result has changed.
const (
	// Zones means that the list of members keeps their zones.
	Zones = 5
	// AbandonedSessions means that the replicas of a session that never expires keep the time at
	// which it lost its connection together with its owner.
	AbandonedSessions = 7
	// Departures means that they also keep the time at which its client has left.
	Departures = 8
)

// BridgeTLS is the level from which a bridge of the API may have TLS because of its port alone, or
// weak cipher suites. Earlier releases would connect without TLS, or not run the bridge.
const BridgeTLS = 8

// ConsoleNames is the level from which all nodes know the console's removed names, and its users
// with certificates. Below it a removed name also gets a line in the rules, and there are no such
// users.
const ConsoleNames = 8
