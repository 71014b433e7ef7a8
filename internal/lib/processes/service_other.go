//go:build !windows

package processes

// OfService returns false, because this is not Windows.
func OfService(string) (id int, isInstalled bool) { return 0, false }
