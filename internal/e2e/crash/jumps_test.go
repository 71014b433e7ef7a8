//go:build e2e

package main

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestNothingIsLostWhenTheClockJumps(t *testing.T) {
	play(t, options{rounds: 6, jumps: true, unio: clitest.Binary, sync: "always"})
}
