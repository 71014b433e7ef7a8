package certs

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

// Options say where the certificates are and what clients must show. The words in brackets are the
// names of the options in mosquitto.conf.
type Options struct {
	// CertFile [certfile] has the server's certificate, followed by those of intermediate
	// authorities. KeyFile [keyfile] has its private key. Both are PEM files. They are required,
	// unless ACME is set.
	CertFile, KeyFile string
	// CAFile [cafile] and CAPath [capath] have the authorities that sign clients' certificates.
	// CAFile is a PEM file. CAPath is a folder with such files; only *.pem, *.crt, *.cer and
	// OpenSSL's hashed links (0a1b2c3d.0) are read. If CertFile has only the server's certificate,
	// the certificates of the authorities that vouch for it are taken from here and sent with it.
	CAFile, CAPath string
	// CRLFile [crlfile] has revocation lists, in PEM or DER. A PEM file may have several.
	CRLFile string
	// RequireCertificate [require_certificate] makes clients show a certificate.
	RequireCertificate bool
	// AskCertificate, without RequireCertificate, takes any certificate or none, and verifies
	// nothing.
	AskCertificate bool
	// DisableClientDateChecks [disable_client_cert_date_checks] accepts certificates of clients,
	// and of their authorities, that have expired or are not valid yet. The dates of revocation
	// lists are still checked.
	DisableClientDateChecks bool
	// MinVersion [tls_version] is the lowest version of TLS: tlsv1.2, which is the default, or
	// tlsv1.3.
	MinVersion string
	// Ciphers [ciphers] selects cipher suites for TLS 1.2, in the syntax of OpenSSL.
	Ciphers string
	// CiphersTLS13 [ciphers_tls1.3] names cipher suites for TLS 1.3. They are checked, but all
	// three are always in use.
	CiphersTLS13 string
	// ALPN are the application protocols of the server, the preferred one first. If a client offers
	// only others, none is chosen, and the handshake continues. RFC 7301, 3.2 says that it should
	// fail. But Mosquitto ignores ALPN, and devices offer whatever their library has as default.
	ALPN []string
	// KeyLog receives the secrets of each TLS session in the format of NSS, so that other tools can
	// decrypt the traffic.
	KeyLog io.Writer
	// ACME obtains the certificate from an authority instead of reading it.
	ACME *ACME
	// Now returns the time; nil means time.Now.
	Now func() time.Time
}

func (o *Options) now() time.Time {
	if o.Now != nil {
		return o.Now()
	}
	return time.Now()
}

// Limits for the files that are read.
const (
	// MaxFile is the size in bytes of the largest file that is read. Revocation lists are the large
	// ones.
	MaxFile = files.MaxText
	// MaxFolderFiles is the largest number of files in CAPath.
	MaxFolderFiles = 10_000
)

// Warning is something that the operator should know, but that is not an error.
type Warning struct {
	Option string // the name of the option in mosquitto.conf
	File   string // the file that the option names; "" if there is none
	Text   string
}

func (w Warning) String() string {
	if w.File == "" {
		return w.Option + ": " + w.Text
	}
	return fmt.Sprintf("%s %s: %s", w.Option, w.File, w.Text)
}

// OptionError says which option, or which file of an option, cannot be used, and why.
type OptionError struct {
	Option string // the name of the option in mosquitto.conf
	File   string // the file that the option names; "" if there is none
	Err    error
}

func (e *OptionError) Error() string {
	return fmt.Sprintf("%s: %v", strings.TrimSpace(e.Option+" "+e.File), e.Err)
}

func (e *OptionError) Unwrap() error { return e.Err }

// Use is the purpose of a certificate or revocation list.
type Use string

// The values of Use.
const (
	// the server's own certificate, or an intermediate certificate that is sent with it
	Server    Use = "server"
	Authority Use = "authority" // signs clients' certificates
	// a revocation list; NotAfter is its NextUpdate, zero if it has none
	Revocations Use = "revocations"
)

// Info describes a certificate or revocation list that is in force.
type Info struct {
	Use  Use
	File string
	// as the function Subject returns it; for a revocation list, its issuer
	Subject             string
	Issuer              string
	Serial              string // hexadecimal; for a revocation list, its number
	NotBefore, NotAfter time.Time
	DNSNames            []string
	Fingerprint         string // as the function Fingerprint returns it; "" for a revocation list
}
