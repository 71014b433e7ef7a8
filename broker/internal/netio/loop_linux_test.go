package netio

import (
	"math"
	"testing"
)

func TestLoopsTakeTurnsAfterBillionsOfConnections(t *testing.T) {
	t.Parallel()
	e := Engine{NewRound: func() Round { return noRound{} }, Loops: 2}
	defer e.Close()
	for _, connections := range []uint32{math.MaxInt32, math.MaxUint32 - 1} {
		e.loops.next.Store(connections)
		if first, second := e.pick(), e.pick(); first == second {
			t.Errorf("after %d connections, the next two have the same loop", connections)
		}
	}
}
