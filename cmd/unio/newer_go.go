//go:build go1.28 && !untested_go_version

package main

import _ "embed"

// This Go cannot compile github.com/cockroachdb/swiss, whose errors name no remedy (ADR 137). No
// file has the name below, so the go command prints it and stops before it compiles anything. Keep
// the build constraint the opposite of the one in swiss.
//
//go:embed "With Go 1.28 or later, set GOTOOLCHAIN=go1.27.5. See docs/install.md"
var _ string
