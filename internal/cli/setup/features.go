package setup

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/cli/cert"
)

// features are the flags about the history, and about what the console cannot switch on.
type features struct {
	tenants, things, history bool
	flowHosts, tenantHosts   []string
}

func (f *features) addFlags(fs *pflag.FlagSet) {
	fs.StringSliceVar(&f.flowHosts, "flow-allow-hosts", nil,
		"a private `HOST` or network that flows and bridges may reach")
	fs.BoolVar(&f.tenants, "tenants", false, "let the users of tenants log in as USER@TENANT")
	fs.StringSliceVar(&f.tenantHosts, "tenant-allow-hosts", nil,
		"a private `HOST` or network that the flows of tenants may reach")
	fs.BoolVar(&f.things, "things", false, "enable AWS IoT's registry, shadows and jobs")
	fs.BoolVar(&f.history, "history", false,
		"keep the last 10,000 messages of each topic; the default if init asks questions")
}

// check returns what is wrong with the flags, if the first MQTT user has this name.
func (f *features) check(user string) error {
	switch {
	case f.tenants && strings.Contains(user, "@"):
		return errors.New("expected a user name without @, which names a tenant with --tenants")
	case !f.tenants && len(f.tenantHosts) > 0:
		return errors.New("--tenant-allow-hosts needs --tenants")
	}
	return errors.Join(checkHosts(f.flowHosts), checkHosts(f.tenantHosts))
}

func checkHosts(hosts []string) error {
	for _, host := range hosts {
		address, notAddress := netip.ParseAddr(host)
		_, notNetwork := netip.ParsePrefix(host)
		isName := cert.IsHostName(host) && !strings.Contains(host, "*")
		if (notAddress != nil || address.Zone() != "") && notNetwork != nil && !isName {
			return fmt.Errorf("expected a host name, an address or a network such as "+
				"192.168.1.0/24, without a port, not %q", host)
		}
	}
	return nil
}
