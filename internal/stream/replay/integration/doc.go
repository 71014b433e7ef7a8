// Package integration has the tests of replays, dry runs and backfills, which need whole nodes.
package integration
