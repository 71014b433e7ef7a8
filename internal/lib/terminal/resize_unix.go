//go:build unix

package terminal

import (
	"os"
	"os/signal"
	"syscall"
)

// Resized has c get a value each time that the user changes the size of the terminal.
func Resized(c chan os.Signal) { signal.Notify(c, syscall.SIGWINCH) }
