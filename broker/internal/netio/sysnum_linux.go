//go:build linux && !386

package netio

import "syscall"

const (
	sysACCEPT4     = syscall.SYS_ACCEPT4
	sysGETSOCKNAME = syscall.SYS_GETSOCKNAME
	sysRECVFROM    = syscall.SYS_RECVFROM
	sysSENDTO      = syscall.SYS_SENDTO
	sysSETSOCKOPT  = syscall.SYS_SETSOCKOPT
	sysSHUTDOWN    = syscall.SYS_SHUTDOWN
)
