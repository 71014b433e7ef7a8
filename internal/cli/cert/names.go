package cert

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/host"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// maxName is the largest length of a common name, in characters [RFC 5280, appendix A.1].
const maxName = 64

var (
	// hostName is the form of a host name. The first label may be an asterisk. The last one is not
	// a number: 1.2.3.256 is a wrong IP address.
	hostName = lazyregexp.New(`^(\*\.)?([a-zA-Z0-9_-]+\.)*[0-9]*[a-zA-Z_-][a-zA-Z0-9_-]*$`)
	// clientName is the form of a client's name, which is a user name and the name of a file.
	clientName = lazyregexp.New(`^[\pL\pN_]([\pL\pN ._@-]*[\pL\pN_-])?$`)
)

// fileName returns the name of a server's files. It replaces what Windows does not allow there.
func fileName(server string) string {
	return strings.NewReplacer("*", "_", ":", "_").Replace(server)
}

func serverTemplate(names []string) (*x509.Certificate, error) {
	t := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if hostName.MatchString(name) {
			t.DNSNames = append(t.DNSNames, name)
		} else {
			return nil, exit.With(exit.Invalid, fmt.Errorf("expected a host name or an IP "+
				"address, such as broker.lan or 192.168.1.10, not %q", name))
		}
	}
	nameAddresses(t)
	if len(names[0]) <= maxName {
		t.Subject = pkix.Name{CommonName: names[0]}
	}
	return t, nil
}

// nameAddresses adds the IPv4 addresses of a certificate to its DNS names, because mbedTLS 2, which
// most ESP32 boards have, looks only there.
func nameAddresses(t *x509.Certificate) {
	for _, ip := range t.IPAddresses {
		if ip.To4() != nil && !slices.Contains(t.DNSNames, ip.String()) {
			t.DNSNames = append(t.DNSNames, ip.String())
		}
	}
}

// IsHostName reports whether a certificate can have a name.
func IsHostName(name string) bool { return hostName.MatchString(name) }

// hostFile is the name of the files that have the certificate for this host.
const hostFile = "server"

// IssueForHost is IssueServer for the names and addresses of this host, and some more.
func IssueForHost(dir string, more []string) error {
	names, err := withHostNames(more)
	if err != nil {
		return err
	}
	return IssueServer(dir, hostFile, names)
}

// withHostNames appends the names and addresses of this host that are missing.
func withHostNames(names []string) ([]string, error) {
	addresses, err := host.Addresses()
	own := slices.DeleteFunc(host.Names(), func(name string) bool { return !IsHostName(name) })
	names = slices.Clone(names)
	for _, name := range slices.Concat(own, addresses, []string{"localhost", "127.0.0.1", "::1"}) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, err
}

// namesOf returns the names and addresses of a certificate, each once.
func namesOf(c *x509.Certificate) []string {
	names := slices.DeleteFunc(slices.Clone(c.DNSNames), func(name string) bool {
		return slices.ContainsFunc(c.IPAddresses, net.ParseIP(name).Equal)
	})
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// IssueServer writes NAME.crt and NAME.key for a server, and the CA if dir has none.
func IssueServer(dir, name string, hosts []string) error {
	t, err := serverTemplate(hosts)
	if err == nil {
		c := call{dir: folder(dir), out: io.Discard, now: time.Now()}
		_, err = c.issue(name, t, serverLife)
	}
	return err
}

// server makes the certificate of a server.
func (c *call) server(names []string) error {
	if len(names) == 0 {
		return c.thisHost()
	}
	file := fileName(names[0])
	if err := c.issueShared(file, names); err != nil {
		return err
	}
	abs, err := filepath.Abs(string(c.dir))
	if err != nil {
		return err
	}
	fmt.Fprintf(c.out, `
Add these lines to unio.conf:

  listener 8883
  certfile %s
  keyfile %s

Then a client connects like this:

  unio pub -h %s -p 8883 --cafile %s -t greetings -m hello
`, folder(abs).crt(file), folder(abs).key(file),
		strings.Replace(names[0], "*", "broker", 1), terminal.Quote(folder(abs).crt(authority)))
	return nil
}

// thisHost makes the certificate of IssueForHost again. It keeps the names that it has.
func (c *call) thisHost() error {
	old, err := c.dir.load(hostFile)
	if errors.Is(err, fs.ErrNotExist) {
		return exit.Usage(exit.Invalid, fmt.Errorf("expected a name, because there is no %s to "+
			"make again. Run this in the broker's folder, or name its certificates with --dir",
			c.dir.crt(hostFile)))
	}
	if err != nil {
		return err
	}
	names, err := withHostNames(namesOf(old.Cert))
	if err != nil {
		return err
	}
	if err := c.issueShared(hostFile, names); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "It is for %s. A broker with this file needs no restart.\n",
		strings.Join(names, ", "))
	return nil
}

// issueShared makes the certificate of a server, and lets the broker's user read new files.
func (c *call) issueShared(file string, names []string) error {
	t, err := serverTemplate(names)
	if err != nil {
		return err
	}
	added, err := c.issue(file, t, serverLife)
	if err != nil || !added {
		return err
	}
	for _, path := range []string{c.dir.crt(file), c.dir.key(file)} {
		if err := account.Share(path, c.errOut); err != nil {
			return err
		}
	}
	return nil
}

// clients makes the certificates of clients.
func (c *call) clients(names []string) error {
	for _, name := range names {
		if !clientName.MatchString(name) || len([]rune(name)) > maxName {
			return exit.With(exit.Invalid, fmt.Errorf("expected a name of at most %d letters, "+
				"digits, spaces and characters . _ @ -, not %q", maxName, name))
		}
	}
	for _, name := range names {
		_, err := c.issue(name, &x509.Certificate{
			Subject:     pkix.Name{CommonName: name},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}, authorityLife)
		if err != nil {
			return err
		}
	}
	abs, err := filepath.Abs(string(c.dir))
	if err != nil {
		return err
	}
	fmt.Fprintf(c.out, `
Give each client its .crt and its .key, and ca.crt. A client connects like this:

  unio pub -h HOST -p 8883 --cafile ca.crt --cert %s.crt --key %s.key -t greetings -m hello

To require client certificates, also add these lines to the listener:

  cafile %s
  require_certificate true
  use_identity_as_username true
`, terminal.Quote(names[0]), terminal.Quote(names[0]), folder(abs).crt(authority))
	return nil
}
