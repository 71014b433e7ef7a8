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
// level: a command, new fields of a command or of a member, a frame. Package
// internal/lib/clusterlevel names what the levels have brought.
//
// A test builds a program that knows one more, by the linker's flag -X.
var newest = "8"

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
