package newdevice

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/certs"
)

// readCertificates returns the certificates of a PEM file, and none if it cannot be read.
func readCertificates(path string) (all []*x509.Certificate) {
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return nil
	}
	text = certs.WithoutBOM(text)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, certificate)
		}
	}
	return all
}

// rootOf returns the self-signed certificate at the end of a chain in PEM, or "". It looks in the
// chain itself, in the file ca.crt that "unio cert" writes beside it, and in cafile.
func rootOf(chain []*x509.Certificate, tls *config.TLS) string {
	last := chain[len(chain)-1]
	candidates := slices.Concat([]*x509.Certificate{last},
		readCertificates(filepath.Join(filepath.Dir(tls.CertFile), "ca.crt")),
		readCertificates(tls.CAFile))
	for _, c := range candidates {
		isSelfSigned := bytes.Equal(c.RawIssuer, c.RawSubject)
		if isSelfSigned && (c == last || last.CheckSignatureFrom(c) == nil) {
			return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
		}
	}
	return ""
}
