package newdevice

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/host"
)

// DeviceEndpoint is a listener at which a device can log in.
type DeviceEndpoint struct {
	Host     string          `json:"host"`
	Port     uint16          `json:"port"`
	TLS      bool            `json:"tls"`
	CA       string          `json:"ca,omitempty" doc:"the root of the broker's certificate in PEM, if the broker has it"`
	Snippets []DeviceSnippet `json:"snippets" nullable:"false"`

	listener string
	leaf     *x509.Certificate // It is nil if the broker's certificate is not known.
}

// addEndpoints adds where and how a device connects. wantedHost may be empty.
func (o *operation) addEndpoints(d *AddedDevice, wantedHost string) {
	d.Endpoints = []DeviceEndpoint{}
	var plain *DeviceEndpoint
	all := o.Config().Listeners
	chosen := []*config.Listener{bestListener(all, false), bestListener(all, true)}
	if d.Certificate != "" {
		chosen = []*config.Listener{certificateListener(all)}
	}
	for _, l := range chosen {
		if l == nil {
			continue
		}
		withTLS := l.TLS.On()
		at := &DeviceEndpoint{Host: wantedHost, Port: l.Port, TLS: withTLS, listener: l.Name()}
		if wantedHost == "" {
			at.Host = hostOf(l, o.Config())
		}
		if withTLS {
			useCertificate(d, at, &l.TLS, wantedHost == "")
		} else {
			plain = at
		}
		if isLoopback(l.Address) {
			d.warn("Only programs on the broker's host can connect. For devices on the network, " +
				"remove the address from the listener lines of the configuration, and restart.")
		}
		o.checkFirstMessage(d, at)
		at.Snippets = snippetsFor(d, at, plain)
		d.Endpoints = slices.Insert(d.Endpoints, 0, *at)
	}
	if len(d.Endpoints) == 0 {
		d.warn("No listener takes MQTT over TCP with just a password, so there is nothing to " +
			"paste.")
	}
}

// bestListener returns a listener that needs only a password, or nil. It prefers one that other
// hosts can reach.
func bestListener(all []config.Listener, withTLS bool) (best *config.Listener) {
	needsFile := slices.ContainsFunc(all, hasPasswordFile)
	for i := range all {
		l := &all[i]
		isSimple := l.Protocol == config.MQTT && l.Port != 0 && l.ProxyProtocol == 0 &&
			l.MountPoint == "" && l.TLS.PSKHint == "" && !l.TLS.RequireCertificate
		if !isSimple || l.TLS.On() != withTLS || needsFile && l.PasswordFile == "" {
			continue
		}
		if best == nil || isLoopback(best.Address) && !isLoopback(l.Address) {
			best = l
		}
	}
	return best
}

func isAddress(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}

func isLoopback(name string) bool {
	address, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && address.IsLoopback()
}

// hostOf returns the address of a listener. For one on all addresses, it prefers an admin_host that
// is meant for devices too, which is how a broker in a container knows its host.
func hostOf(l *config.Listener, cfg *config.Config) string {
	bound, err := netip.ParseAddr(l.Address)
	if l.Address != "" && (err != nil || !bound.IsUnspecified()) {
		return l.Address
	}
	var certified []string
	if secure := bestListener(cfg.Listeners, true); secure != nil {
		if chain := readCertificates(secure.TLS.CertFile); len(chain) > 0 {
			certified = chain[0].DNSNames
		}
	}
	for _, name := range cfg.Admin.Hosts {
		isCertified := validHost.MatchString(name) && slices.Contains(certified, name)
		if isCertified || isAddress(name) && !strings.Contains(name, "%") {
			return name
		}
	}
	return host.Preferred()
}

// useCertificate adds the CA to an endpoint. If mayRename is true, it also replaces a host that the
// certificate lacks.
func useCertificate(d *AddedDevice, at *DeviceEndpoint, files *config.TLS, mayRename bool) {
	if len(files.ACME.Domains) > 0 {
		if mayRename {
			at.Host = files.ACME.Domains[0]
		}
		return
	}
	chain := readCertificates(files.CertFile)
	if len(chain) == 0 {
		d.warn("The broker cannot read " + files.CertFile + " now, so the snippets lack its CA.")
		return
	}
	at.CA = rootOf(chain, files)
	leaf := chain[0]
	at.leaf = leaf
	if leaf.VerifyHostname(at.Host) == nil {
		return
	}
	isName := func(name string) bool { return validHost.MatchString(name) && !isAddress(name) }
	if i := slices.IndexFunc(leaf.DNSNames, isName); i >= 0 && mayRename {
		if name := leaf.DNSNames[i]; !strings.Contains(name, ".") {
			d.warn(fmt.Sprintf("The broker's certificate is not valid for %s, so the snippets with "+
				"TLS have the name %s, which devices may not find. %s", at.Host, name, reissue))
		}
		at.Host = leaf.DNSNames[i]
		return
	}
	d.warn(fmt.Sprintf("The broker's certificate is not valid for %s, so devices will refuse TLS. "+
		"%s", at.Host, reissue))
}

const reissue = "In the broker's folder, 'unio cert server' issues one for the host's addresses."
