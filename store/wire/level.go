package wire

import (
	"fmt"
	"strconv"
)

// The machines of a cluster may have several versions of Unio, while they are upgraded one after
// the other. So what they write into their common logs, and what they send to each other, has a
// level. A program knows all levels up to its Newest. The cluster uses the highest one that all its
// machines know.
//
// Whatever an earlier program would not understand, or would do in another way, begins with a new
// level: a command, new fields of a command or of a member, a frame. The levels so far:
//
//	1  that of the first release. Builds before it may differ from each other
//	2  the connectors of the API are encrypted, and the nodes give each other the keys
//	3  proxied clients share one connection between two nodes, and messages share a frame
//	4  routes are hashed, retained messages are partitioned, and connections follow their
//	   sessions; the API creates bridges, users, rules, schemas, validations and tenants
//	5  members have zones, by which the replicas are placed; shards are recorded as ownerless at
//	   once, and the store names the connections that move
//	6  connections, wills and retained messages carry numbers from their birth, and the store has
//	   the latest ones; the nodes compare their clocks and measure their round trips
//	7  a node tells the owners of sessions when it stops, or sends proxied clients away; after a
//	   crash it asks them which clients it has proxied; a stored session has its username; a
//	   frame says that its message is of a backlog, and wills are not paced
//
// A test builds a program that knows one more, by the linker's flag -X.
var newest = "7"

// Newest returns the highest level that this program knows.
func Newest() int {
	n, err := strconv.Atoi(newest)
	if err != nil {
		panic("wire: the level " + newest)
	}
	return n
}

// LevelError is the error for a level that only newer programs know.
type LevelError int

func (e LevelError) Error() string {
	return fmt.Sprintf("the cluster uses format level %d, which all its nodes supported, and "+
		"this version of Unio supports only %d: install the newer version again", int(e), Newest())
}

// CheckLevel returns a LevelError if this program does not know a level.
func CheckLevel(level int) error {
	if level > Newest() {
		return LevelError(level)
	}
	return nil
}
