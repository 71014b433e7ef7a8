//go:build !unix

package terminal

import "os"

// Resized does nothing here: the system has no signal for it.
func Resized(chan os.Signal) {}
