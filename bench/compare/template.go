package main

import (
	"crypto/x509"
	_ "embed" // for mosquitto.conf
	"fmt"
	"net"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
)

//go:embed mosquitto.conf
var mosquittoConf string

// features is a set of things that a scenario needs of a broker beyond a plain listener.
type features uint8

const (
	withTLS features = 1 << iota
	withWebSocket
	withPersistence
	withPasswords
)

func (f features) has(all features) bool { return f&all == all }

// placeholders are the values in the templates of a broker's command line and configuration.
type placeholders struct {
	Port, SparePort int
	Dir             string // a new folder for this broker
	Config          string // the configuration file that was made from the template
	User            string // the user that runs the broker

	TLS, WebSocket, Persistence, Passwords bool
	Certificate, Key                       string // are set with TLS
	PasswordFile                           string // is set with Passwords
}

// The files in a broker's folder.
const (
	confFile = "broker.conf"
	pemFile  = "broker.pem" // has the certificate and its key
)

// placeholders reserves ports for a broker that runs in dir, and writes the files that it needs.
func (l *lab) placeholders(dir string, needs features) (*placeholders, error) {
	who, err := user.Current()
	if err != nil {
		return nil, err
	}
	at := &placeholders{
		Dir: dir, Config: filepath.Join(dir, confFile), User: who.Username,
		TLS: needs.has(withTLS), WebSocket: needs.has(withWebSocket),
		Persistence: needs.has(withPersistence), Passwords: needs.has(withPasswords),
	}
	if at.Port, err = l.ports.Free(); err != nil {
		return nil, err
	}
	if at.SparePort, err = l.ports.Free(); err != nil {
		return nil, err
	}
	if at.TLS {
		if at.Certificate, err = certificate(dir); err != nil {
			return nil, err
		}
		at.Key = at.Certificate
	}
	if at.Passwords {
		at.PasswordFile, err = l.passwordFile()
	}
	return at, err
}

// certificate writes pemFile with a P-256 key, and returns its path.
func certificate(dir string) (string, error) {
	pair, err := pki.Issue(&x509.Certificate{
		IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().AddDate(1, 0, 0),
	}, nil, nil)
	if err != nil {
		return "", err
	}
	key, err := pair.KeyPEM()
	if err != nil {
		return "", err
	}
	return configFile(dir, pemFile, string(pair.CertPEM())+string(key))
}

// expand replaces the placeholders in a template. An error begins with its name.
func expand(name, text string, at *placeholders) (string, error) {
	t, err := template.New(name).Parse(text)
	if err != nil {
		return "", fmt.Errorf("%w; docs/bench-compare.md lists the placeholders", err)
	}
	var b strings.Builder
	if err := t.Execute(&b, at); err != nil {
		return "", fmt.Errorf("%w; docs/bench-compare.md lists the placeholders", err)
	}
	return b.String(), nil
}

// writeConfig writes the file at.Config from a template.
func writeConfig(text string, at *placeholders) error {
	expanded, err := expand(confFile, text, at)
	if err != nil {
		return err
	}
	_, err = configFile(at.Dir, confFile, expanded)
	return err
}

// featuresOf returns the features whose placeholders a template tests.
func featuresOf(text string) features {
	var found features
	for name, f := range map[string]features{
		"TLS": withTLS, "WebSocket": withWebSocket, "Persistence": withPersistence,
		"Passwords": withPasswords,
	} {
		if regexp.MustCompile(`\{\{[^}]*\.` + name + `\b`).MatchString(text) {
			found |= f
		}
	}
	return found
}
