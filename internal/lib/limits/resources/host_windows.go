package resources

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

// hostMemory returns the bytes of the machine's memory, or 0 if it does not tell.
func hostMemory() uint64 {
	// This is the beginning of a MEMORYSTATUSEX, and room for the rest.
	var status struct {
		size, load uint32
		physical   uint64
		_          [6]uint64
	}
	status.size = uint32(unsafe.Sizeof(status))
	ask := windows.NewLazySystemDLL("kernel32.dll").NewProc("GlobalMemoryStatusEx")
	_, _, _ = ask.Call(uintptr(unsafe.Pointer(&status))) // It stays zero after an error.
	return status.physical
}
