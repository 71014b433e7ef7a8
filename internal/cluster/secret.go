package cluster

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/pki"
)

// NewSecret returns a secret for a new cluster.
func NewSecret() string {
	p := make([]byte, 32)
	_, _ = rand.Read(p) // rand.Read never fails
	return base64.RawURLEncoding.EncodeToString(p)
}

// WriteSecret writes the secret of a cluster into its file. It fails if the file exists.
func WriteSecret(path, secret string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(secret + "\n")
	return errors.Join(err, f.Sync(), f.Close())
}

// ReadSecrets reads the secrets of a cluster, one a line. There is more than one only while the
// secret is being replaced: the last one is new. If there is no file, there are none.
func ReadSecrets(path string) (all []string, err error) {
	data, err := files.Read(path, files.MaxSecret)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(data)) {
		secret := strings.TrimSpace(line)
		if secret == "" {
			continue
		}
		// The key of the cluster's authority follows from the secret, so that must be too long to
		// guess.
		if len(secret) < 32 {
			return nil, fmt.Errorf(
				"%s has a secret of %d characters, expected at least 32: create one with unio "+
					"cluster init",
				path, len(secret),
			)
		}
		all = append(all, secret)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s is empty, expected the secret of the cluster", path)
	}
	return all, nil
}

// CheckSecret returns an error if the file with the secrets is empty or invalid, or if
// cluster_secret_file names one that does not exist. It warns if every user may read the file. The
// default file may be missing: the node then has no secret, and Open allows that on a loopback
// address or with cluster_insecure.
func CheckSecret(cfg *config.Config) ([]config.Warning, error) {
	const option = "cluster_secret_file"
	if cfg.Cluster.Name == "" {
		return nil, nil
	}
	// Origin finds the line that sets an option, and -1 means that it is no listener's.
	path, at := cfg.ClusterSecret(), cfg.Origin(option, -1)
	if cfg.Cluster.SecretFile == "" {
		// No line sets the option, so messages point to the line that enables the cluster.
		at = cfg.Origin("cluster_name", -1)
	}
	// --test-config may run as a user who cannot read the secret. If the broker itself cannot,
	// openCredentials fails at the start.
	if _, err := ReadSecrets(path); err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, config.Errors{}.Add(err, at.File, at.Line, option)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && cfg.Cluster.SecretFile != "":
		return nil, config.Errors{}.Add(fmt.Errorf("%w: expected the file with the cluster's secret; "+
			"correct the path, or copy the file from another node", err), at.File, at.Line, option)
	case err == nil && files.ReadableByAll(info):
		return []config.Warning{{
			File: at.File, Line: at.Line, Option: option,
			Msg: "every user on this host can read " + path + ", and so change everything in " +
				"the cluster: chmod o-r " + path,
		}}, nil
	}
	return nil, nil
}

// The certificates are valid at any date, so that a node with a wrong clock reaches the others
// and learns the time from them.
var (
	validFrom  = time.Unix(0, 0)
	validUntil = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
)

// memberName is the name in the certificates of all nodes: who has the secret is one of them.
const memberName = "member.cluster.unio"

// credentials makes the TLS configurations of a node. All nodes derive the same authority from a
// secret, and each one issues its own certificate. So nothing has to be handed out or renewed.
//
// The file with the secrets is read again when it has changed. Then a node accepts those who
// know any of the secrets. Its own certificate is that of the last secret, and the earlier ones
// vouch for it. So each node may get the new secret, and lose the old one, at another time.
type credentials struct {
	path, cluster string
	log           *slog.Logger

	mu      sync.Mutex // guards the rest
	changed time.Time  // of the file, as it was read
	size    int64
	config  *tls.Config
}

// openCredentials reads the secrets. It returns nil if there are none.
func openCredentials(path, cluster string, log *slog.Logger) (*credentials, error) {
	k := &credentials{path: path, cluster: cluster, log: log}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = k.reload(info)
	}
	if err != nil {
		return nil, err
	}
	return k, nil
}

// TLS returns the configuration for a new connection, in both directions. It first reads the file
// with the secrets again if that has changed.
func (k *credentials) TLS() *tls.Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	// If the file is gone, the previous configuration stays in use.
	info, err := os.Stat(k.path)
	if err == nil && (!info.ModTime().Equal(k.changed) || info.Size() != k.size) {
		if err = k.reload(info); err == nil {
			k.log.Info(fmt.Sprintf("cluster: %s has changed, and the new secret is now in "+
				"use", k.path))
		} else {
			k.log.Error(fmt.Sprintf("cluster: the previous secret stays in use: %v", err))
		}
	}
	return k.config
}

// reload reads the secrets, and replaces the TLS configuration unless that fails. info describes
// the file.
func (k *credentials) reload(info fs.FileInfo) error {
	// These are set even if the rest fails, so that TLS reports a faulty file only once.
	k.changed, k.size = info.ModTime(), info.Size()
	secrets, err := ReadSecrets(k.path)
	if err != nil {
		return err
	}
	config, err := tlsConfig(k.cluster, secrets)
	if err == nil {
		k.config = config
	}
	return err
}

// tlsConfig returns the TLS configuration for the secrets of a cluster. It trusts the authority of
// each secret, and presents a certificate from that of the last one. The earlier authorities sign
// the last one, so nodes that only know those accept it too.
func tlsConfig(cluster string, secrets []string) (*tls.Config, error) {
	pool := x509.NewCertPool()
	var all []*pki.Pair
	for _, secret := range secrets {
		a, err := authority(cluster, secret, nil)
		if err != nil {
			return nil, err
		}
		pool.AddCert(a.Cert)
		all = append(all, a)
	}
	last := len(all) - 1
	var vouchers [][]byte
	for _, earlier := range all[:last] { // for nodes that do not know the last secret yet
		a, err := authority(cluster, secrets[last], earlier)
		if err != nil {
			return nil, err
		}
		vouchers = append(vouchers, a.Cert.Raw)
	}
	own, err := memberCertificate(all[last], vouchers)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    pool,
		ClientCAs:  pool,
		ServerName: memberName,
		ClientAuth: tls.RequireAndVerifyClientCert,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return own, nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return own, nil
		},
	}, nil
}

// authority derives a certificate authority from a secret, with the same key on all nodes. Its
// certificate is signed by another authority, or by itself if by is nil.
func authority(cluster, secret string, by *pki.Pair) (*pki.Pair, error) {
	seed, err := hkdf.Key(
		sha256.New, []byte(secret), nil, "unio cluster authority "+cluster, ed25519.SeedSize,
	)
	if err != nil {
		return nil, err
	}
	return pki.Issue(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "unio cluster " + cluster},
		NotBefore: validFrom, NotAfter: validUntil,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, ed25519.NewKeyFromSeed(seed), by)
}

// memberCertificate returns a new certificate for this node, with a random key, which pki.Issue
// generates for nil. The vouchers are certificates of the authority by earlier ones.
func memberCertificate(authority *pki.Pair, vouchers [][]byte) (*tls.Certificate, error) {
	p, err := pki.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: memberName}, DNSNames: []string{memberName},
		NotBefore: validFrom, NotAfter: validUntil, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, nil, authority)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{
		Certificate: append([][]byte{p.Cert.Raw}, vouchers...), PrivateKey: p.Key, Leaf: p.Cert,
	}, nil
}
