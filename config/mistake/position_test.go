package mistake

import "testing"

func TestAWarningWithoutAFileBeginsWithItsOption(t *testing.T) {
	t.Parallel()
	w := Warning{Option: "admin_listener", Msg: "there is no socket"}
	if got, want := w.String(), "admin_listener: there is no socket"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
