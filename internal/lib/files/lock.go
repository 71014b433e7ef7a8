package files

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	lockPatience = 20 * time.Second
	lockPoll     = 10 * time.Millisecond
)

// Lock keeps others who call it from changing a file, in this process and in others. It is for the
// time from reading the file to replacing it. It also waits while HasWriter is true. If the file
// cannot be opened, or the system has no such locks, it locks nothing: the caller's next step meets
// the first problem anyway.
func Lock(path string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), lockPatience)
	defer cancel()
	for {
		if unlock, ok := tryLock(path); ok {
			return unlock, nil
		}
		// Two callers that have both given way must not meet again.
		if !clock.Sleep(ctx, lockPoll+rand.N(lockPoll)) {
			return nil, fmt.Errorf("another program has been changing %s for %v; try again later",
				path, lockPatience)
		}
	}
}
