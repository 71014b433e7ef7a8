package firstreceived

import (
	"bytes"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

const arrival = 1_800_000_000_000

func withUser(name, value string) []byte {
	var p mqtt.Properties
	p.AddUser(name, value)
	return p.AppendForwarded(nil)
}

func TestOnlyAPlausibleDateCounts(t *testing.T) {
	for _, c := range []struct {
		name, value string
		want        int64
	}{
		{Property, "1799999000000", 1_799_999_000_000},
		{Property, "1800000000001", arrival},
		{Property, "86400000", arrival},
		{Property, "-9223372036854775808", arrival},
		{Property, "Friday", arrival},
		{"note", Property, arrival},
	} {
		if got := Of(withUser(c.name, c.value), arrival); got != c.want {
			t.Errorf("%s=%s gives %d, want %d", c.name, c.value, got, c.want)
		}
	}
}

func TestADateReplacesAnEarlierOneAndKeepsOtherProperties(t *testing.T) {
	site := withUser("site", "7")
	got := With(append(withUser(Property, "1"), site...), 2)
	if want := append(site, withUser(Property, "2")...); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
