package httpapi

import (
	"cmp"
	"strings"
)

// versionNumber is a version as the HTTP API tells it, which begins with a number for scripts that
// read it; that of a build without one is 0.0.0.
func versionNumber(version string) string {
	number := strings.TrimPrefix(version, "v")
	if number != "" && '0' <= number[0] && number[0] <= '9' {
		return number
	}
	return "0.0.0-" + cmp.Or(strings.Trim(version, "()"), "unknown")
}
