package setup

import (
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/cert"
)

// PrepareRemote makes the certificate with which the setup is offered on the network, or returns
// why the folder cannot be set up. The result removes the temporary files.
func (i *Installer) PrepareRemote() (remove func(), _ error) {
	isName := cert.IsHostName(i.Host) && !strings.Contains(i.Host, "*")
	if i.Host != "" && !isName && net.ParseIP(i.Host).To4() == nil {
		return nil, fmt.Errorf("expected the name or IPv4 address of this host, such as "+
			"192.168.1.20, without a port, not %q", i.Host)
	}
	if _, err := i.freeLayout(); err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "unio-setup-")
	if err != nil {
		return nil, err
	}
	temporary := layout{certs: folder}
	if err := temporary.issue(&answers{names: i.names()}); err != nil {
		return nil, errors.Join(err, os.RemoveAll(folder))
	}
	i.certs = folder
	return func() { _ = os.RemoveAll(folder) }, nil
}

// OpenConsole moves the console of the default configuration to the network, after PrepareRemote.
func (i *Installer) OpenConsole(cfg *config.Config) {
	if i.certs == "" {
		return
	}
	cfg.Admin.Hosts = i.names()
	for n := range cfg.Admin.Listeners {
		if l := &cfg.Admin.Listeners[n]; l.Port != 0 {
			l.Address, l.Optional = "0.0.0.0", false
			l.TLS.CertFile = filepath.Join(i.certs, "server.crt")
			l.TLS.KeyFile = filepath.Join(i.certs, "server.key")
		}
	}
}

// Fingerprint returns that of the certificate of PrepareRemote, as browsers show it.
func (i *Installer) Fingerprint() string {
	text, _ := os.ReadFile(filepath.Join(i.certs, "server.crt"))
	block, _ := pem.Decode(text)
	if block == nil {
		return "unknown"
	}
	return fmt.Sprintf("%x", sha256.Sum256(block.Bytes))
}

// names returns the names of the host that the broker cannot find out by itself.
func (i *Installer) names() []string {
	if i.Host == "" {
		return nil
	}
	return []string{i.Host}
}

// writeCertificate fills the folder certs. After a remote setup the broker keeps its certificate,
// because the browser has accepted only that one.
func (i *Installer) writeCertificate(l *layout, a *answers) error {
	if i.certs == "" {
		return l.issue(a)
	}
	for name, mode := range map[string]os.FileMode{
		"ca.crt": 0o644, "ca.key": 0o600, "server.crt": 0o644, "server.key": 0o600,
	} {
		text, err := os.ReadFile(filepath.Join(i.certs, name))
		if err != nil {
			return err
		}
		if err := cert.Create(l.cert(name), text, mode); err != nil {
			return err
		}
	}
	return nil
}
