package clock

import (
	"testing"
	"time"
)

func TestAnAgreedTimeHidesAJumpOfTheMachinesClock(t *testing.T) {
	defer Leave()
	defer Shift(0)
	instant := time.Now()
	Agree(OwnSkew(instant))
	Shift(time.Hour)
	for name, got := range map[string]time.Duration{
		"Now": time.Until(Now()), "Date": Date(instant).Sub(instant), "Skew": Skew(time.Now()),
		"Own": time.Until(Own(time.Now())) - time.Hour,
	} {
		if got.Abs() > time.Minute {
			t.Errorf("%s is wrong by %v", name, got)
		}
	}
	Leave()
	if got := time.Until(Now()); got < time.Hour/2 {
		t.Errorf("after Leave the date is %v ahead", got)
	}
}
