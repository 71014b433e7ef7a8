package newdevice

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
)

const noListenerForCertificates = "no listener takes usernames from certificates. Add one for " +
	"MQTT with certfile, keyfile, cafile, 'require_certificate true' and " +
	"'use_identity_as_username true', as the guide \"TLS in five minutes\" shows, and restart " +
	"the broker"

// takesCertificates reports whether a listener names its clients by the certificates that it
// verifies, and leaves their topics as they are.
func takesCertificates(l *config.Listener) bool {
	isOfTenants := l.Tenants.Kind != "" && l.Tenants.Kind != config.TenantByUser
	return l.Protocol < config.HTTPAPI && l.TLS.On() && l.TLS.RequireCertificate &&
		l.TLS.PSKHint == "" && l.IdentityAsUsername && l.MountPoint == "" && !isOfTenants
}

// certificateListener returns the listener for a device with a certificate, or nil. It prefers one
// that other hosts can reach.
func certificateListener(all []config.Listener) (best *config.Listener) {
	for i := range all {
		l := &all[i]
		isSimple := l.Protocol == config.MQTT && l.Port != 0 && l.ProxyProtocol == 0
		if !isSimple || !takesCertificates(l) || l.TLS.CAFile == "" {
			continue
		}
		if best == nil || isLoopback(best.Address) && !isLoopback(l.Address) {
			best = l
		}
	}
	return best
}

// issueCertificate gives a device a certificate and its key, and returns the key's fingerprint.
// Like those of "unio cert client", it expires with its CA, because it is hard to replace.
func (o *operation) issueCertificate(d *AddedDevice) (keyFingerprint string, _ error) {
	l := certificateListener(o.Config().Listeners)
	if l == nil {
		return "", admin.NewProblem(http.StatusConflict, "no_listener", noListenerForCertificates)
	}
	ca, err := signingAuthority(l.TLS.CAFile, d.Created)
	if err != nil {
		return "", admin.NewProblem(http.StatusConflict, "no_authority", err.Error())
	}
	pair, err := pki.Issue(&x509.Certificate{
		Subject:  pkix.Name{CommonName: d.Name},
		KeyUsage: x509.KeyUsageDigitalSignature, NotAfter: ca.Cert.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		NotBefore:   d.Created.Add(-24 * time.Hour), // Another node's clock may be slow.
	}, nil, ca)
	if err != nil {
		return "", err
	}
	key, err := pair.KeyPEM()
	if err != nil {
		return "", err
	}
	d.Certificate, d.Key = string(pair.CertPEM()), string(key)
	return certs.KeyFingerprint(pair.Cert), nil
}

// signingAuthority returns the CA of a cafile whose key is beside it, as ca.key is beside ca.crt.
func signingAuthority(caFile string, now time.Time) (*pki.Pair, error) {
	keyFile := strings.TrimSuffix(caFile, filepath.Ext(caFile)) + ".key"
	key, err := files.Read(keyFile, files.MaxText)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("the broker signs the certificate with %s, and may not read it: "+
			"make the broker's user its owner", keyFile)
	case err != nil:
		return nil, fmt.Errorf("the broker signs the certificate with the key of the listener's "+
			"cafile, which it expects in %s, as 'unio cert' writes it: %w", keyFile, err)
	}
	key = certs.WithoutBOM(key)
	mistake := fmt.Errorf("expected the unencrypted key of a CA of %s in %s", caFile, keyFile)
	for _, c := range readCertificates(caFile) {
		ca, err := pki.Parse(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}), key)
		switch {
		case err != nil || !c.IsCA:
		case now.After(c.NotAfter):
			mistake = fmt.Errorf("the CA in %s expired on %s: run 'unio cert renew ca' first",
				caFile, c.NotAfter.UTC().Format(time.DateOnly))
		default:
			return ca, nil
		}
	}
	return nil, mistake
}
