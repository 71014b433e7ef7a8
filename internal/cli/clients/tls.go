package clients

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/psk"
)

// tlsPort is the port on which the tools use TLS even if no option asks for it.
const tlsPort = 8883

// tlsConfig holds the TLS options.
type tlsConfig struct {
	caFile, caPath, cert, key string
	ciphers, version, alpn    string
	psk                       *string // nil: no pre-shared key
	pskIdentity               string
	keyForm, keyLog           string
	insecure, osCerts, off    bool
}

func (t *tlsConfig) flags(fs *pflag.FlagSet) {
	fs.StringVar(&t.caFile, "cafile", "", "use TLS and trust the certificate authorities in `FILE`")
	fs.StringVar(&t.caPath, "capath", "",
		"use TLS and trust the certificate authorities in the directory `PATH`")
	fs.StringVar(&t.cert, "cert", "", "the client's certificate `FILE`")
	fs.StringVar(&t.key, "key", "", "the client's private key `FILE`")
	fs.StringVar(&t.keyForm, "keyform", "", "`FORM` of the key: pem")
	fs.StringVar(&t.ciphers, "ciphers", "",
		"TLS 1.2 cipher suites, as a colon-separated `LIST`")
	fs.StringVar(&t.version, "tls-version", "",
		"accept TLS `VERSION` or later: tlsv1.2 or tlsv1.3 (tlsv1.2)")
	fs.StringVar(&t.alpn, "tls-alpn", "", "request the ALPN `PROTOCOL`")
	fs.StringVar(&t.keyLog, "tls-keylog", "",
		"write the session keys to `FILE`, to decrypt the traffic")
	fs.BoolVar(&t.insecure, "insecure", false, "do not verify the host name in the server's "+
		"certificate")
	fs.BoolVar(&t.osCerts, "tls-use-os-certs", false,
		"use TLS and trust the system's certificate authorities")
	fs.BoolVar(&t.off, "no-tls", false, "do not use TLS, whatever other options say")
	fs.Func("psk", "use TLS with the pre-shared `KEY`, in hexadecimal", func(s string) error {
		t.psk = &s // "" is a mistake, and must not turn TLS off
		return nil
	})
	fs.StringVar(&t.pskIdentity, "psk-identity", "", "the `IDENTITY` of the pre-shared key")
	for _, engine := range []string{"tls-engine", "tls-engine-kpass-sha1"} {
		fs.Func(engine, "not supported: OpenSSL engines", func(string) error {
			return badUsage("--%s is not supported: TLS does not use OpenSSL here.", engine)
		})
	}
}

// check returns an error for options that contradict each other or are not supported.
func (t *tlsConfig) check() error {
	switch {
	case (t.cert == "") != (t.key == ""):
		return badUsage("Both certfile and keyfile must be provided if one of them is set.")
	case t.keyForm != "" && t.key == "":
		return badUsage("If keyform is set, keyfile must be also specified.")
	case t.keyForm != "" && t.keyForm != "pem":
		return failed("Error: Problem setting key form, only 'pem' is supported.")
	case t.psk != nil && (t.caFile != "" || t.caPath != ""):
		return badUsage("Only one of --psk or --cafile/--capath may be used at once.")
	case t.psk != nil && t.pskIdentity == "":
		return badUsage("--psk-identity required if --psk used.")
	case t.psk == nil && t.pskIdentity != "":
		return badUsage("--psk required if --psk-identity used.")
	}
	return nil
}

// wanted reports whether to use TLS with a server on the port.
func (t *tlsConfig) wanted(port int) bool {
	return !t.off && (t.caFile != "" || t.caPath != "" || t.osCerts || t.psk != nil ||
		port == tlsPort)
}

// configs returns the configuration for TLS with certificates, or the one with a pre-shared key if
// there is a key. host is the name that the server's certificate must have.
func (t *tlsConfig) configs(host string) (*tls.Config, *psk.ClientConfig, error) {
	if t.psk != nil {
		config, err := t.pskConfig()
		return nil, config, err
	}
	config, err := t.config(host)
	return config, nil, err
}

func (t *tlsConfig) pskConfig() (*psk.ClientConfig, error) {
	switch t.version {
	case "", "tlsv1.2":
	case "tlsv1.3":
		return nil, failed("Error: Problem setting TLS options, " +
			"TLS with a pre-shared key has only version tlsv1.2 here.")
	default:
		return nil, errTLSOptions
	}
	key, err := psk.ParseKey(*t.psk)
	if err != nil {
		return nil, failed("Error: Problem setting TLS-PSK options: --psk: %v.", err)
	}
	suites, _ := psk.ParseSuites(t.ciphers)
	if t.ciphers != "" && len(suites) == 0 {
		return nil, failed("Error: Unable to set TLS ciphers. Check cipher list \"%s\": "+
			"it has no suite for pre-shared keys, such as %s.", t.ciphers, psk.AllSuites()[0])
	}
	c := &psk.ClientConfig{Identity: t.pskIdentity, Key: key, Suites: suites}
	if t.alpn != "" {
		c.Protocols = []string{t.alpn}
	}
	if err := c.Check(); err != nil {
		return nil, failed("Error: Problem setting TLS-PSK options: %v.", err)
	}
	c.KeyLog, err = t.openKeyLog()
	return c, err
}

// errTLSOptions is the error for an unknown version of TLS, with Mosquitto's text.
var errTLSOptions = failed("Error: Problem setting TLS options, check the options are valid.")

// openKeyLog opens the file for the session keys. Without such a file it returns nil.
func (t *tlsConfig) openKeyLog() (io.Writer, error) {
	if t.keyLog == "" {
		return nil, nil
	}
	const mode = 0o600
	f, _, err := files.Append(t.keyLog, mode)
	if err != nil {
		return nil, failed("Error: Unable to open file \"%s\".", t.keyLog)
	}
	return f, nil
}

// config returns the configuration for TLS with certificates.
func (t *tlsConfig) config(host string) (*tls.Config, error) {
	cfg := certs.ForHost(host)
	switch t.version {
	case "", "tlsv1.2":
	case "tlsv1.3":
		cfg.MinVersion = tls.VersionTLS13
	default:
		return nil, errTLSOptions
	}
	if t.alpn != "" {
		cfg.NextProtos = []string{t.alpn}
	}
	var err error
	if cfg.CipherSuites, err = cipherSuites(t.ciphers); err != nil {
		return nil, err
	}
	if err := t.trust(cfg, host); err != nil {
		return nil, err
	}
	if t.cert != "" {
		pair, err := loadPair(t.cert, t.key)
		if err != nil {
			return nil, failed(
				"Error: Unable to load client certificate \"%s\" with key \"%s\": %v.", t.cert,
				t.key, err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	if cfg.KeyLogWriter, err = t.openKeyLog(); err != nil {
		return nil, err
	}
	if t.insecure {
		certs.AcceptAnyName(cfg)
	}
	return cfg, nil
}

func loadPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := os.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certs.WithoutBOM(cert), certs.WithoutBOM(key))
}

// authorities are those that the user has named.
type authorities struct {
	named, withSystem *x509.CertPool
	notes             []string // They describe what was not used.
}

// add adds the certificates of a file, and reports whether there were any.
func (a *authorities) add(name string, pem []byte) bool {
	certs.AddAuthorities(a.withSystem, pem)
	found, notes := certs.AddAuthorities(a.named, pem)
	for _, note := range notes {
		a.notes = append(a.notes, name+": "+note)
	}
	return found
}

// trust makes cfg trust the authorities of the flags. Without any, those of the system count.
func (t *tlsConfig) trust(cfg *tls.Config, host string) error {
	if t.caFile == "" && t.caPath == "" {
		return nil
	}
	a := &authorities{named: certs.NewPool(false), withSystem: certs.NewPool(t.osCerts)}
	if t.caFile != "" {
		pem, err := os.ReadFile(t.caFile)
		if err != nil {
			return failed("Error: Problem setting TLS options: File not found.")
		}
		if !a.add(t.caFile, pem) {
			return failed("Error: Unable to load CA certificates, check cafile \"%s\".%s", t.caFile,
				strings.Join(append([]string{""}, a.notes...), "\n"))
		}
	}
	if t.caPath != "" {
		found, err := a.addFolder(t.caPath)
		if err == nil && !found && t.caFile == "" && !t.osCerts {
			err = errors.New("expected PEM certificates named *.pem, *.crt, *.cer, or by c_rehash")
		}
		if err != nil {
			return failed("Error: Unable to load CA certificates, check capath \"%s\": %v.",
				t.caPath, err)
		}
	}
	cfg.RootCAs = a.withSystem
	certs.AcceptCommonName(cfg, host, a.named)
	verify := cfg.VerifyConnection
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		err := verify(s)
		if err != nil && len(a.notes) > 0 {
			return fmt.Errorf("%w; %s", err, strings.Join(a.notes, "; "))
		}
		return err
	}
	return nil
}

// addFolder adds the certificates of a folder, and reports whether there were any. It skips files
// that it cannot read, such as a private key or a link that leads nowhere.
func (a *authorities) addFolder(folder string) (found bool, err error) {
	names, err := certs.Folder(folder)
	for _, name := range names {
		if pem, err := os.ReadFile(name); err == nil && a.add(name, pem) {
			found = true
		}
	}
	return found, err
}

// cipherSuites returns the ids of cipher suites for TLS 1.2. The list has their names of OpenSSL or
// IANA.
func cipherSuites(list string) ([]uint16, error) {
	if list == "" {
		return nil, nil
	}
	var suites []uint16
	for name := range strings.SplitSeq(list, ":") {
		found := false
		for _, s := range tls.CipherSuites() {
			openssl := strings.NewReplacer("TLS_", "", "_WITH", "", "AES_128", "AES128", "AES_256",
				"AES256", "_", "-").Replace(s.Name)
			openssl = strings.Replace(openssl, "CHACHA20-POLY1305-SHA256", "CHACHA20-POLY1305", 1)
			if name == s.Name || name == openssl {
				suites, found = append(suites, s.ID), true
			}
		}
		if !found {
			return nil, failed(
				"Error: Unable to set TLS ciphers. Check cipher list \"%s\": %s is not known.",
				list, name)
		}
	}
	return suites, nil
}
