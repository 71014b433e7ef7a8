package netio

// Numbers that package syscall does not have: Linux has these calls, besides socketcall, since 4.3.
const (
	sysACCEPT4     = 364
	sysGETSOCKNAME = 367
	sysRECVFROM    = 371
	sysSENDTO      = 369
	sysSETSOCKOPT  = 366
	sysSHUTDOWN    = 373
)
