package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

var bom = []byte("\ufeff")

// trusted returns the block of "openssl x509 -trustout".
func (a *issued) trusted(t *testing.T, s trustSettings) []byte {
	t.Helper()
	settings, err := asn1.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return encode(trustedType, slices.Concat(a.cert.Raw, settings))
}

func TestFilesAreReadAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	w, second := newWorld(t), authority(t, "second", nil)
	write(t, w.options.CertFile, bom, w.server.pem(), w.ca.pem())
	write(t, w.options.KeyFile, bom, w.server.keyPEM(t))
	write(t, w.options.CAFile, bom, w.ca.pem(), bom, second.pem())
	w.options.RequireCertificate = true
	s := w.open(t)
	for _, ca := range []*issued{w.ca, second} {
		if _, _, err := handshake(t, s, w.client(ca.leaf(t, "device").pair())); err != nil {
			t.Errorf("%s: %v", ca.cert.Subject, err)
		}
	}
	if warnings := s.Warnings(); len(warnings) > 0 {
		t.Error(warnings)
	}
}

func TestAnAuthorityIsTrustedOnlyForWhatItsBlockSays(t *testing.T) {
	t.Parallel()
	clients := []asn1.ObjectIdentifier{asn1.ObjectIdentifier(signsClients)}
	servers := []asn1.ObjectIdentifier{asn1.ObjectIdentifier(signsServers)}
	for _, c := range []struct {
		settings  trustSettings
		isTrusted bool
	}{
		{trustSettings{}, true},
		{trustSettings{Trusted: clients, Rejected: servers}, true},
		{trustSettings{Trusted: servers}, false},
		{trustSettings{Rejected: clients}, false},
		{trustSettings{Trusted: clients, Rejected: []asn1.ObjectIdentifier{anyPurpose}}, false},
	} {
		w, ca := newWorld(t), authority(t, "devices", nil)
		write(t, w.options.CAFile, w.ca.pem(), ca.trusted(t, c.settings))
		w.options.RequireCertificate = true
		s := w.open(t)
		_, _, err := handshake(t, s, w.client(ca.leaf(t, "device").pair()))
		if (err == nil) != c.isTrusted || (len(s.Warnings()) == 0) != c.isTrusted {
			t.Errorf("%v: got %v, and %v", c.settings, err, s.Warnings())
		}
	}
}

func TestNoBlockIsPassedOverInSilence(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	damaged := strings.Replace(string(w.ca.pem()), "\nM", "\n?", 1)
	write(t, w.options.CAFile, []byte(damaged), w.ca.pem(), encode("PKCS7", []byte{1}))
	got := fmt.Sprint(w.open(t).Warnings())
	if !strings.Contains(got, "1 of its blocks cannot") || !strings.Contains(got, `"PKCS7"`) {
		t.Errorf("the warnings are %s", got)
	}
}

// asVersion1 returns a revocation list without its version and its extensions.
func (a *issued) asVersion1(t *testing.T, text []byte) []byte {
	t.Helper()
	var list struct {
		Signed    []asn1.RawValue
		Algorithm asn1.RawValue
		Signature asn1.BitString
	}
	block, _ := pem.Decode(text)
	_, parseErr := asn1.Unmarshal(block.Bytes, &list)
	list.Signed = list.Signed[1 : len(list.Signed)-1]
	signed, signedErr := asn1.Marshal(list.Signed)
	sum := sha256.Sum256(signed)
	signature, signErr := a.key.Sign(rand.Reader, sum[:], crypto.SHA256)
	list.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	der, err := asn1.Marshal(list)
	if err = errors.Join(parseErr, signedErr, signErr, err); err != nil {
		t.Fatal(err)
	}
	return encode("X509 CRL", der)
}

func TestARevocationListOfVersion1Revokes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	good, stolen := w.ca.leaf(t, "good"), w.ca.leaf(t, "stolen")
	list := w.ca.asVersion1(t, w.ca.revoke(t, time.Now().Add(time.Hour), stolen))
	w.options.RequireCertificate, w.options.CRLFile = true, write(t, w.dir+"/crl", bom, list)
	s := w.open(t)
	if _, _, err := handshake(t, s, w.client(good.pair())); err != nil {
		t.Error(err)
	}
	if _, _, err := handshake(t, s, w.client(stolen.pair())); err == nil {
		t.Error("a revoked certificate is accepted")
	}
}

func TestACommonNameCountsOnlyAsWithOpenSSL(t *testing.T) {
	t.Parallel()
	named, system := authority(t, "named", nil), authority(t, "system", nil)
	limited := authority(t, "limited", named,
		func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.org"} })
	bare := func(c *x509.Certificate) { c.DNSNames = nil }
	withIP := func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(192, 0, 2, 1)} }
	for _, c := range []struct {
		chain      []*issued
		host, want string
	}{
		{[]*issued{named.leaf(t, "barn", bare)}, "BARN", ""},
		{[]*issued{named.leaf(t, "barn", bare, withIP)}, "barn", ""},
		{[]*issued{named.leaf(t, "192.0.2.9", bare)}, "192.0.2.9", ""},
		{[]*issued{named.leaf(t, "*.example.org", bare)}, "a.example.org", ""},
		{[]*issued{system.leaf(t, "barn")}, "localhost", ""},
		{[]*issued{named.leaf(t, "barn", bare)}, "shed", "valid for barn, not shed"},
		{[]*issued{named.leaf(t, "barn")}, "barn", "valid for localhost, not barn"},
		{[]*issued{system.leaf(t, "barn", bare)}, "barn", "unknown authority"},
		{[]*issued{limited.leaf(t, "barn", bare), limited}, "barn", "name constraints"},
	} {
		config, own := &tls.Config{RootCAs: x509.NewCertPool()}, x509.NewCertPool()
		config.RootCAs.AddCert(named.cert)
		config.RootCAs.AddCert(system.cert)
		own.AddCert(named.cert)
		AcceptCommonName(config, c.host, own)
		var state tls.ConnectionState
		for _, shown := range c.chain {
			state.PeerCertificates = append(state.PeerCertificates, shown.cert)
		}
		err := config.VerifyConnection(state)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s for %s: got %v, want %q", c.chain[0].cert.Subject, c.host, err, c.want)
		}
	}
}

func TestTheLineThatARefusalNamesAdmitsTheClient(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	old := w.client()
	old.MaxVersion = tls.VersionTLS12
	old.CipherSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256, tls.TLS_RSA_WITH_AES_128_CBC_SHA,
	}
	_, _, err := handshake(t, w.open(t), old)
	if err == nil {
		t.Fatal("a weak suite is accepted by default")
	}
	text := ExplainSuites(err).Error()
	_, line, _ := strings.Cut(text, "'ciphers ")
	w.options.Ciphers, _, _ = strings.Cut(line, "'")
	if _, _, err := handshake(t, w.open(t), old); err != nil ||
		!strings.Contains(text, "it offers AES128-SHA, ECDHE-ECDSA-AES128-SHA256") {
		t.Errorf("after %q: %v", text, err)
	}
}
