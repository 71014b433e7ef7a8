package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// state is everything that is in force. It never changes; a reload creates a new one.
type state struct {
	config      *tls.Config
	withoutALPN *tls.Config // config without ALPN, for clients that offer only other protocols
	// for the handshake in which an ACME authority checks a domain; nil without ACME
	challenge *tls.Config
	infos     []Info
	warnings  []Warning
	// hasDamagedCAFile says that a block of the cafile cannot be read.
	hasDamagedCAFile bool
}

// loader reads the files that Options name.
type loader struct {
	*reader
	now      time.Time
	infos    []Info
	warnings []Warning

	hasDamagedCAFile bool
}

// load reads everything. It returns the loader even after an error, because the loader knows which
// files were read.
func load(ctx context.Context, o *Options, acme *acmeManager) (st *state, l *loader, err error) {
	l = &loader{reader: newReader(ctx), now: o.now()}
	st, err = l.load(o, acme)
	if err != nil {
		return nil, l, err
	}
	st.infos, st.warnings, st.hasDamagedCAFile = l.infos, l.warnings, l.hasDamagedCAFile
	return st, l, nil
}

func (l *loader) load(o *Options, acme *acmeManager) (*state, error) {
	config := &tls.Config{KeyLogWriter: o.KeyLog, Time: o.Now, NextProtos: o.ALPN}
	st := &state{config: config}
	if err := l.versions(o, config); err != nil {
		return nil, err
	}
	if acme != nil {
		if o.CertFile != "" || o.KeyFile != "" {
			return nil, errors.New("there is a certfile and ACME; want one of them")
		}
		config.GetCertificate = acme.certificate
		st.challenge = acme.challengeConfig()
	} else {
		pair, err := l.pair(o)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{*pair}
		l.checkSuites(config, pair.Leaf)
		if pair.Leaf.PublicKeyAlgorithm == x509.RSA {
			l.warn("certfile", o.CertFile, "the key is RSA, so a TLS handshake takes four times "+
				"the CPU time that it takes with a P-256 key; 'unio cert' makes such keys")
		}
	}
	authorities, err := l.authorities(o, signsClients)
	if err != nil {
		return nil, err
	}
	for i := range config.Certificates {
		l.complete(&config.Certificates[i], authorities)
	}
	v, err := l.verifier(o, authorities)
	if err != nil {
		return nil, err
	}
	if v != nil {
		v.demand(config)
	} else if o.AskCertificate {
		config.ClientAuth = tls.RequestClientCert
	}
	st.withoutALPN = config.Clone()
	st.withoutALPN.NextProtos = nil
	return st, nil
}

// versions applies tls_version, ciphers and ciphers_tls1.3.
func (l *loader) versions(o *Options, config *tls.Config) error {
	switch o.MinVersion {
	case "", "tlsv1.2":
		config.MinVersion = tls.VersionTLS12
	case "tlsv1.3":
		config.MinVersion = tls.VersionTLS13
	case "tlsv1.1", "tlsv1", "tlsv1.0", "sslv3":
		return fmt.Errorf("tls_version %s is insecure (RFC 8996); want tlsv1.2 or tlsv1.3, the "+
			"oldest version to accept", o.MinVersion)
	default:
		return fmt.Errorf("tls_version %q is not known; want tlsv1.2 or tlsv1.3", o.MinVersion)
	}
	ids, warnings, err := parseCiphers(o.Ciphers)
	if err != nil {
		return &OptionError{Option: "ciphers", Err: err}
	}
	config.CipherSuites = ids
	l.warn("ciphers", "", warnings...)
	if warnings, err = checkCiphersTLS13(o.CiphersTLS13); err != nil {
		return &OptionError{Option: "ciphers_tls1.3", Err: err}
	}
	l.warn("ciphers_tls1.3", "", warnings...)
	return nil
}

// checkSuites warns if no suite in the list of ciphers can be used with the certificate's key.
func (l *loader) checkSuites(config *tls.Config, leaf *x509.Certificate) {
	if config.CipherSuites == nil || config.MinVersion > tls.VersionTLS12 {
		return
	}
	ecdsa := leaf.PublicKeyAlgorithm != x509.RSA
	for _, s := range suites12() {
		for _, id := range config.CipherSuites {
			if s.id == id && s.ecdsa == ecdsa {
				return
			}
		}
	}
	l.warn("ciphers", "",
		fmt.Sprintf("none goes with the certificate's key (%s): clients without TLS 1.3 will be refused",
			leaf.PublicKeyAlgorithm))
}

func (l *loader) warn(option, file string, texts ...string) {
	for _, t := range texts {
		l.warnings = append(l.warnings, Warning{Option: option, File: file, Text: t})
	}
}

// noteCertificate adds a certificate to the result of Certificates, and warns if it has expired or
// is not valid yet.
func (l *loader) noteCertificate(use Use, option, file string, c *x509.Certificate) {
	subject, err := Subject(c)
	if err != nil {
		subject = c.Subject.String()
	}
	l.infos = append(l.infos, Info{
		Use: use, File: file, Subject: subject, Issuer: Issuer(c),
		Serial:    fmt.Sprintf("%X", c.SerialNumber),
		NotBefore: c.NotBefore, NotAfter: c.NotAfter, DNSNames: c.DNSNames,
		Fingerprint: Fingerprint(c),
	})
	switch {
	case l.now.After(c.NotAfter):
		l.warn(option, file,
			fmt.Sprintf("the certificate of %q is expired since %s", subject, date(c.NotAfter)))
	case l.now.Before(c.NotBefore):
		l.warn(option, file,
			fmt.Sprintf("the certificate of %q is not valid before %s", subject, date(c.NotBefore)))
	}
}

// withoutFile returns an error without the name of the file.
func withoutFile(err error) error {
	if e, ok := errors.AsType[*OptionError](err); ok {
		return e.Err
	}
	return err
}

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// authorities reads the certificates of cafile and capath that are trusted for a purpose.
func (l *loader) authorities(o *Options, p purpose) ([]*x509.Certificate, error) {
	var out, rejected []*x509.Certificate
	known := map[[sha256.Size]byte]bool{}
	add := func(option, file string, b *bundle) {
		l.warn(option, file, b.notes()...)
		for _, c := range b.certs {
			if sum := sha256.Sum256(c.Raw); !known[sum] {
				known[sum] = true
				out = append(out, c)
				l.noteCertificate(Authority, option, file, c)
			}
		}
		rejected = append(rejected, b.rejected...)
	}
	if o.CAFile != "" {
		content, err := l.read("cafile", o.CAFile)
		if err != nil {
			return nil, err
		}
		b, err := readBundle(content, p)
		if err != nil {
			return nil, &OptionError{"cafile", o.CAFile, err}
		}
		add("cafile", o.CAFile, b)
		l.hasDamagedCAFile = b.isDamaged
	}
	if o.CAPath != "" {
		files, err := l.list("capath", o.CAPath)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			b := new(bundle)
			content, err := l.read("capath", file)
			if err == nil {
				b, err = readBundle(content, p)
			}
			if l.ctx.Err() != nil {
				return nil, err
			}
			if err != nil && len(b.notes()) == 0 { // A bad file does not keep the others from use.
				l.warn("capath", file, withoutFile(err).Error())
			}
			add("capath", file, b)
		}
	}
	out = withoutAnyOf(out, rejected)
	if len(out) == 0 && o.CAPath != "" {
		return nil, &OptionError{
			"capath", o.CAPath,
			errors.New("no certificate in it; want PEM files named *.pem, *.crt or *.cer"),
		}
	}
	return out, nil
}

// verifier returns the verifier for clients' certificates; nil if clients do not have to show one.
func (l *loader) verifier(o *Options, authorities []*x509.Certificate) (*verifier, error) {
	var crls *revocation
	if o.CRLFile != "" {
		var err error
		if crls, err = l.revocation(o.CRLFile, authorities); err != nil {
			return nil, err
		}
	}
	switch {
	case !o.RequireCertificate:
		return nil, nil
	case o.CAFile == "" && o.CAPath == "":
		return nil, errors.New("require_certificate needs cafile or capath: the authorities that sign clients' certificates")
	}
	return newVerifier(authorities, crls, o), nil
}
