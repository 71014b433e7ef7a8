package httpapi

import "testing"

func TestTheVersionOfTheHTTPAPIBeginsWithDigits(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"1.2.3": "1.2.3", "v1.2.3": "1.2.3",
		"v0.0.0-20260102-abcdef+dirty": "0.0.0-20260102-abcdef+dirty", "(devel)": "0.0.0-devel",
		"": "0.0.0-unknown", "vx": "0.0.0-vx",
	} {
		if got := versionNumber(version); got != want {
			t.Errorf("%q is told as %q, want %q", version, got, want)
		}
	}
}
