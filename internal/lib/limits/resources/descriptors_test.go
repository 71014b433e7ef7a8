package resources

import "testing"

func TestTheReserveHoldsTwoDatabasesAndLeavesMostToClients(t *testing.T) {
	t.Parallel()
	for d, want := range map[Descriptors]int{64: 32, 128: 50, 1024: 237, 1 << 20: 664} {
		last := uintptr(int(d) - want - 1)
		if d.Reserved() != want || !d.ForClients(last) || d.ForClients(last+1) {
			t.Errorf("of %d descriptors %d are reserved, want %d", d, d.Reserved(), want)
		}
		if used := 2*d.Tables() + min(d.Operators(), 100); want-used < 16 {
			t.Errorf("of %d descriptors only %d are for files that are written", d, want-used)
		}
	}
	if err := Spare(); err != nil {
		t.Error(err)
	}
}
