package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/transport/tpm"
)

const beginning = "-----BEGIN "

// WithoutBOM returns a PEM text without the byte order marks that editors put in front of it. There
// may be several, if somebody has joined such files.
func WithoutBOM(content []byte) []byte {
	content = bytes.TrimPrefix(content, []byte("\ufeff"))
	return bytes.ReplaceAll(content, []byte("\ufeff"+beginning), []byte(beginning))
}

// allBlocks returns the PEM blocks in content.
func allBlocks(content []byte) (all []*pem.Block) {
	for b, rest := pem.Decode(WithoutBOM(content)); b != nil; b, rest = pem.Decode(rest) {
		all = append(all, b)
	}
	return all
}

// blocks returns the PEM blocks in content that have one of the given types.
func blocks(content []byte, types ...string) []*pem.Block {
	return slices.DeleteFunc(allBlocks(content),
		func(b *pem.Block) bool { return !slices.Contains(types, b.Type) })
}

// trustedType is OpenSSL's block with a certificate and what it is trusted for.
const trustedType = "TRUSTED CERTIFICATE"

// The types of PEM blocks. Old software writes some of them.
var (
	certificateTypes = []string{"CERTIFICATE", "X509 CERTIFICATE", trustedType}
	keyTypes         = []string{
		"PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", "ENCRYPTED PRIVATE KEY", tpm.BlockType,
	}
)

// A purpose is what an authority is trusted for. The zero value is for a chain, which is only sent.
type purpose asn1.ObjectIdentifier

var (
	signsServers = purpose{1, 3, 6, 1, 5, 5, 7, 3, 1}
	signsClients = purpose{1, 3, 6, 1, 5, 5, 7, 3, 2}
	anyPurpose   = asn1.ObjectIdentifier{2, 5, 29, 37, 0}
)

// trustSettings follow the certificate in a block of the type trustedType.
type trustSettings struct {
	Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
	Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
}

// allows reports whether OpenSSL would trust the authority for a purpose.
func (s *trustSettings) allows(p purpose) bool {
	covers := func(id asn1.ObjectIdentifier) bool {
		return id.Equal(asn1.ObjectIdentifier(p)) || id.Equal(anyPurpose)
	}
	return p == nil || !slices.ContainsFunc(s.Rejected, covers) &&
		(len(s.Trusted) == 0 || slices.ContainsFunc(s.Trusted, covers))
}

// parseBlock returns the certificate of a block, and whether the block trusts it for a purpose.
func parseBlock(b *pem.Block, p purpose) (c *x509.Certificate, isTrusted bool, err error) {
	der, settings := b.Bytes, new(trustSettings)
	if b.Type == trustedType {
		var certificate asn1.RawValue
		rest, err := asn1.Unmarshal(der, &certificate)
		if err == nil && len(rest) > 0 {
			_, err = asn1.Unmarshal(rest, settings)
		}
		if err != nil {
			return nil, false, err
		}
		der = certificate.FullBytes
	}
	c, err = x509.ParseCertificate(der)
	return c, settings.allows(p), err
}

// A bundle is what a PEM text with certificates has.
type bundle struct {
	certs []*x509.Certificate
	// rejected has those that their blocks do not trust for the purpose. They are not in certs.
	rejected []*x509.Certificate
	// unreadable has an error for each certificate that cannot be parsed.
	unreadable []error
	// passedOver describes all other blocks that are not used, except for keys.
	passedOver []string
	isDamaged  bool // A block is cut off, or no PEM in another way.
}

// notes describes all that is not used.
func (b *bundle) notes() (all []string) {
	for _, err := range b.unreadable {
		all = append(all, err.Error())
	}
	return append(all, b.passedOver...)
}

// readBundle parses a PEM text. It returns an error if that has no certificate to use.
func readBundle(content []byte, p purpose) (*bundle, error) {
	b, all, number := new(bundle), allBlocks(content), 0
	for _, block := range all {
		switch {
		case slices.Contains(certificateTypes, block.Type):
			number++
			b.add(block, number, p)
		case !slices.Contains(keyTypes, block.Type) && !strings.HasSuffix(block.Type, "PARAMETERS"):
			b.passedOver = append(b.passedOver,
				fmt.Sprintf("its block %q is not used; want certificates", block.Type))
		}
	}
	if damaged := bytes.Count(content, []byte(beginning)) - len(all); damaged > 0 {
		b.isDamaged = true
		b.passedOver = append(b.passedOver, fmt.Sprintf("%d of its blocks cannot be read; want "+
			"BEGIN and END on lines of their own, and only Base64 between them", damaged))
	}
	b.certs = withoutAnyOf(b.certs, b.rejected)
	switch {
	case len(b.certs) > 0:
		return b, nil
	case len(b.unreadable) > 0:
		return b, b.unreadable[0]
	case len(b.rejected) > 0:
		return b, errors.New(b.passedOver[0])
	}
	return b, fmt.Errorf("no certificate in it; want PEM, \"-----BEGIN CERTIFICATE-----\"%s",
		hint(content))
}

func (b *bundle) add(block *pem.Block, number int, p purpose) {
	switch c, isTrusted, err := parseBlock(block, p); {
	case err != nil:
		b.unreadable = append(b.unreadable,
			fmt.Errorf("certificate %d in it cannot be read: %w", number, err))
	case isTrusted:
		b.certs = append(b.certs, c)
	default:
		b.rejected = append(b.rejected, c)
		b.passedOver = append(b.passedOver, fmt.Sprintf("certificate %d in it (%s) is not used, "+
			"because its block does not trust it for this purpose", number, c.Subject))
	}
}

func withoutAnyOf(certs, unwanted []*x509.Certificate) []*x509.Certificate {
	return slices.DeleteFunc(certs,
		func(c *x509.Certificate) bool { return slices.ContainsFunc(unwanted, c.Equal) })
}

// AddAuthorities adds to a pool the authorities of servers in a PEM text, and reports whether there
// were any. notes describes the blocks that it has not used.
func AddAuthorities(pool *x509.CertPool, content []byte) (found bool, notes []string) {
	b, err := readBundle(content, signsServers)
	for _, c := range b.certs {
		pool.AddCert(c)
	}
	return err == nil, b.notes()
}

// hint says what content seems to be, if it is not what was expected.
func hint(content []byte) string {
	switch {
	case isDER(content):
		return "; it looks like DER, which \"openssl x509 -inform DER\" turns into PEM"
	case len(blocks(content, keyTypes...)) > 0:
		return "; it holds a private key"
	case len(blocks(content, certificateTypes...)) > 0:
		return "; it holds a certificate"
	case len(blocks(content, "X509 CRL")) > 0:
		return "; it holds a revocation list"
	case len(blocks(content, "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST")) > 0:
		return "; it holds a request that an authority has yet to sign"
	}
	return ""
}

// isDER reports whether content begins with a SEQUENCE.
func isDER(content []byte) bool { return len(content) > 0 && content[0] == 0x30 }
