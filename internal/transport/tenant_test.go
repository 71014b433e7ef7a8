package transport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

func TestAListenerFindsTheNameOfTheTenant(t *testing.T) {
	t.Parallel()
	type layers = broker.Transport
	for _, c := range []struct {
		source, user string
		below        *layers
		want         string // tenant, whether it is proven, and user
	}{
		{"name:a", "ann@b", nil, "a true ann@b"},
		{"user:@", "ann@example.org@a", nil, "a false ann@example.org"},
		{"user:@", "ann@a", &layers{Username: "ann@a"}, "a true ann"},
		{"user:@", "ann@", nil, "none ann@"},
		{"user:::", "ann::a", nil, "a false ann"},
		{
			"host", "ann", &layers{Offer: &broker.Offer{ServerName: "Acme.example.org"}},
			"acme false ann",
		},
		{"host", "ann", nil, "none ann"},
		{"certificate:CN", "", &layers{CommonName: "a"}, "a true "},
		{"certificate:O", "", &layers{Subject: "CN=x,OU=b,O=a"}, "a true "},
		{"certificate:OU", "", &layers{Subject: `CN=x\,OU=b+OU=a,OU=c`}, "a true "},
		{"certificate:OU", "", &layers{Subject: `CN=x\,OU=b`}, "none "},
	} {
		var s config.TenantSource
		s.Kind, s.Value, _ = strings.Cut(c.source, ":")
		client, got := &broker.Client{Username: c.user, Transport: c.below}, "none"
		if found := TenantOf(s)(client); found != nil {
			got = fmt.Sprint(found.Name, " ", found.Proven)
		}
		if got += " " + client.Username; got != c.want {
			t.Errorf("%s, %s: got %q, want %q", c.source, c.user, got, c.want)
		}
	}
}
