package main

import "testing"

// The command puts a broker and its admin API together by itself, so a change of either can break
// it. A step fails unless every client gets its packets and every list is answered.
func TestTheSmallestStepIsMeasured(t *testing.T) {
	const clients, messages = 1000, 100
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			if err := run(clients, messages, secure); err != nil {
				t.Fatal(err)
			}
		})
	}
}
