package disk

import (
	"testing"

	"github.com/uniomq/unio/store"
)

func TestPatientWritesAreSyncedLater(t *testing.T) {
	t.Parallel()
	patient, other := work{tx: &store.Tx{Patient: true}}, work{tx: new(store.Tx)}
	if !(&group{works: []work{patient}}).isPatient() ||
		(&group{works: []work{patient, other}}).isPatient() {
		t.Error("a group is patient if and only if all its transactions are")
	}
	s := new(Store)
	s.patient.Store(1)
	for second := 1; second <= 3*patientSeconds; second++ {
		if got := s.takeDueSync(); got != (second == patientSeconds) {
			t.Errorf("second %d: %v", second, got)
		}
	}
	s.patient.Store(1)
	s.lazy.Store(true)
	if !s.takeDueSync() || s.patient.Load() != 0 {
		t.Error("another write does not take the patient ones along")
	}
}
