package sqldriver

import (
	"crypto/tls"
	"errors"
	"net/url"

	"github.com/jackc/pgx/v5"

	"github.com/uniomq/unio/internal/lib/files"
)

// KeepCertificate reads the client certificate that a URL for PostgreSQL names into its parsed
// configuration. The driver would read the files at each handshake, when the broker may have given
// up the right to do so. It still does that for a key that is encrypted, or named elsewhere.
func KeepCertificate(config *pgx.ConnConfig, text string) {
	u, err := url.Parse(text)
	if err != nil {
		return
	}
	chain, chainErr := files.Read(u.Query().Get("sslcert"), files.MaxText)
	key, keyErr := files.Read(u.Query().Get("sslkey"), files.MaxText)
	certificate, err := tls.X509KeyPair(chain, key)
	if errors.Join(chainErr, keyErr, err) != nil {
		return
	}
	for _, entry := range entriesOf(config) {
		if entry.TLSConfig != nil {
			entry.TLSConfig.Certificates = []tls.Certificate{certificate}
		}
	}
}
