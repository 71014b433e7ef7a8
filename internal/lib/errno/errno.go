// Package errno compares errors with the error numbers of POSIX, on every system. On Windows,
// package syscall has made-up values for those numbers, which no system call returns.
package errno

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// ofWindows has the codes that Windows returns in the place of each number.
var ofWindows = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:      {wsaAddressInUse, wsaAccess},
	syscall.EADDRNOTAVAIL:   {wsaAddressNotAvailable},
	syscall.EAFNOSUPPORT:    {wsaFamilyNotSupported},
	syscall.ECONNABORTED:    {wsaConnectionAborted},
	syscall.ECONNREFUSED:    {wsaConnectionRefused},
	syscall.ECONNRESET:      {wsaConnectionReset, wsaConnectionAborted, netNameDeleted},
	syscall.EDQUOT:          {diskQuotaExceeded},
	syscall.EMFILE:          {wsaTooManySockets, tooManyOpenFiles},
	syscall.ENOBUFS:         {wsaNoBuffers},
	syscall.ENOSPC:          {diskFull, handleDiskFull},
	syscall.EPIPE:           {brokenPipe, pipeClosing},
	syscall.EPROTONOSUPPORT: {wsaProtocolNotSupported},
	syscall.EROFS:           {writeProtected},
}

// These are the system error codes of Windows. Those with the prefix wsa come from sockets.
const (
	tooManyOpenFiles        = 4
	writeProtected          = 19
	handleDiskFull          = 39
	netNameDeleted          = 64
	brokenPipe              = 109
	diskFull                = 112
	pipeClosing             = 232
	diskQuotaExceeded       = 1295
	wsaAccess               = 10013 // A port is reserved, or another program has it exclusively.
	wsaTooManySockets       = 10024
	wsaProtocolNotSupported = 10043
	wsaFamilyNotSupported   = 10047
	wsaAddressInUse         = 10048
	wsaAddressNotAvailable  = 10049
	wsaConnectionAborted    = 10053
	wsaConnectionReset      = 10054
	wsaNoBuffers            = 10055
	wsaConnectionRefused    = 10061
)

// Is reports whether err is one of the numbers, or the code that this system has in its place.
func Is(err error, numbers ...syscall.Errno) bool {
	isErr := func(number syscall.Errno) bool { return errors.Is(err, number) }
	for _, number := range numbers {
		if isErr(number) {
			return true
		}
		if runtime.GOOS == "windows" && slices.ContainsFunc(ofWindows[number], isErr) {
			return true
		}
	}
	return false
}

// IsDiskFull reports whether a write has failed because the disk or the user's quota is full.
func IsDiskFull(err error) bool { return Is(err, syscall.ENOSPC, syscall.EDQUOT) }
