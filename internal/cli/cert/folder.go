package cert

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/internal/transport/pki"
)

// authority is the name of the authority's files.
const authority = "ca"

// folder is the folder with the files of an authority.
type folder string

func (f folder) crt(name string) string { return filepath.Join(string(f), name+".crt") }
func (f folder) key(name string) string { return filepath.Join(string(f), name+".key") }

// load reads a certificate and its key. If neither exists, the error is fs.ErrNotExist.
func (f folder) load(name string) (*pki.Pair, error) {
	cert, certErr := os.ReadFile(f.crt(name))
	key, keyErr := os.ReadFile(f.key(name))
	err := errors.Join(certErr, keyErr)
	if errors.Is(err, fs.ErrNotExist) && (certErr == nil || keyErr == nil) {
		return nil, fmt.Errorf("%s and %s belong together, but one is missing: restore it, or "+
			"remove the other one", f.crt(name), f.key(name))
	}
	if err != nil {
		return nil, err
	}
	p, err := pki.Parse(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.crt(name), f.key(name), err)
	}
	return p, nil
}

// add writes a new certificate and its key. Everybody may read the certificate, and only its owner
// the key.
func (f folder) add(name string, p *pki.Pair) error {
	key, err := p.KeyPEM()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(f), 0o755); err != nil {
		return err
	}
	if err := Create(f.key(name), key, 0o600); err != nil {
		return err
	}
	return Create(f.crt(name), p.CertPEM(), 0o644)
}

// Create writes a file that does not exist yet.
func Create(path string, data []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}
