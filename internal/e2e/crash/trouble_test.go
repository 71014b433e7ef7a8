//go:build e2e

package main

import (
	"math/rand/v2"
	"testing"
)

func TestADeckBeginsWithTheOperationsAndHasEachTroubleOnce(t *testing.T) {
	t.Parallel()
	o := options{full: true, operations: true, volumes: true, nodes: 6, zones: 3}
	deck := o.newDeck(rand.New(rand.NewPCG(1, 2)))
	for _, k := range operations {
		if !hasKind(deck[:len(operations)], k.name) {
			t.Errorf("the deck does not begin with %q", k.name)
		}
	}
	for _, k := range o.kinds() {
		if !hasKind(deck, k.name) {
			t.Errorf("the deck lacks %q", k.name)
		}
	}
	if len(deck) != len(o.kinds()) {
		t.Errorf("the deck has %d troubles, want %d", len(deck), len(o.kinds()))
	}
}
