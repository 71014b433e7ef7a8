//go:build !e2e

package testenv

// Full reports whether the full tier runs, which the build tag e2e selects.
const Full = false
