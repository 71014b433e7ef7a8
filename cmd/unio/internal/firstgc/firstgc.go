// Package firstgc postpones the first garbage collection of the program that imports it, until the
// heap has 8 MB instead of 4 MB. The initialization of the libraries alone allocates 4 MB. So
// without this package even a short command, such as "unio pub", would pay for a collection. Later
// collections are not affected, and the package does nothing if GOGC is set.
//
// Go initializes a package as soon as its imports allow it. This one must import little, so that
// it comes before the libraries.
package firstgc

import (
	"os"
	"runtime"
	"runtime/debug"
)

// firstPercent is GOGC until the first collection, which comes at this percentage of 4 MB.
const firstPercent = 200

func init() {
	if os.Getenv("GOGC") != "" {
		return
	}
	usual := debug.SetGCPercent(firstPercent)
	// The first collection frees this object, and thereby restores the percentage.
	runtime.AddCleanup(new(*byte), func(percent int) { debug.SetGCPercent(percent) }, usual)
}
