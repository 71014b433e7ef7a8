package publisher

import "testing"

func TestAPublisherKeepsItsReleasedForm(t *testing.T) {
	t.Parallel()
	for text, p := range map[string]Publisher{
		"":                    {},
		":1883":               {Listener: ":1883"},
		":1883 +login":        {Listener: ":1883", IsLoggedIn: true},
		" +tenant":            {IsOfTenant: true},
		":1883 +tenant +free": {Listener: ":1883", IsOfTenant: true, IsUncharged: true},
		"a +login +tenant +acl +free\x00attributes:x +acl": {
			Listener: "a", IsLoggedIn: true, IsOfTenant: true, IsGranted: true, IsUncharged: true,
			Attributes: "x +acl",
		},
	} {
		if got := p.Encode(); got != text {
			t.Errorf("%+v is encoded as %q, want %q", p, got, text)
		}
		if got := Decode(text); got != p {
			t.Errorf("%q is decoded as %+v, want %+v", text, got, p)
		}
	}
}
