//go:build !unix

package resources

// OpenFiles returns the limit of this process. This system has none.
func OpenFiles() Descriptors { return unlimited }

func lowestFree() (uintptr, error) { return 0, nil }

func countOpen(int) int { return 0 }
