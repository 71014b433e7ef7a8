package certs

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/transport/tpm"
)

// Source keeps the TLS configuration of one listener up to date. Several goroutines may use it at
// the same time.
type Source struct {
	state  atomic.Pointer[state]
	config *tls.Config

	mu      sync.Mutex // held during a reload; guards the following fields
	options Options
	acme    *acmeManager
	seen    [sha256.Size]byte // digest of the files at the last reload, even if it failed
	paths   paths             // the paths to watch for changes
	watch   *Watch
}

// Open reads everything that o names. It stops with an error when ctx ends.
func Open(ctx context.Context, o Options) (*Source, error) {
	s := &Source{}
	s.config = &tls.Config{
		MinVersion: tls.VersionTLS12,
		Time:       o.Now,
		// The keys of session tickets belong to this Config, so that clients can resume their
		// sessions after a reload.
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			return s.state.Load().configFor(hello), nil
		},
	}
	if err := s.Replace(ctx, o); err != nil {
		return nil, err
	}
	return s, nil
}

// Config returns the configuration for tls.Server or tls.NewListener. It is always the same one. It
// uses new files after each reload.
func (s *Source) Config() *tls.Config { return s.config }

// Reload reads all files again and puts them in force. If it returns an error, the old ones stay in
// force.
func (s *Source) Reload(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.reload(ctx, s.options)
	return err
}

// Replace is like Reload, but also replaces the options.
func (s *Source) Replace(ctx context.Context, o Options) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.reload(ctx, o)
	return err
}

var errDamagedBlock = errors.New("a block of it is cut off or damaged; want BEGIN and END on " +
	"lines of their own, and only Base64 between them")

// reload reads everything that o names, and puts it in force if it has no error. changed reports
// whether any file differs from the last reload. The caller holds mu.
func (s *Source) reload(ctx context.Context, o Options) (changed bool, err error) {
	acme := s.acme
	if !sameACME(o.ACME, s.options.ACME) || (acme == nil && o.ACME != nil) {
		if acme, err = newACME(o.ACME); err != nil {
			return true, err
		}
	}
	st, l, err := load(ctx, &o, acme)
	changed = l.digest() != s.seen
	s.seen = l.digest()
	if err != nil {
		return changed, err
	}
	// The missing CA may be one that is in force, and its clients would be locked out.
	if old := s.state.Load(); old != nil && st.hasDamagedCAFile && !old.hasDamagedCAFile {
		return changed, &OptionError{"cafile", o.CAFile, errDamagedBlock}
	}
	o.ALPN = slices.Clone(o.ALPN)
	s.options, s.acme = o, acme
	st.keepTPMKey(s.state.Load())
	s.state.Store(st)
	s.paths = pathsOf(l.files, l.folders)
	if s.watch != nil {
		s.watch.poke() // makes it watch the new paths
	}
	return changed, nil
}

// tpmKey returns the private key if it is in a TPM, and otherwise nil. st may be nil.
func (st *state) tpmKey() *tpm.Key {
	if st == nil || len(st.config.Certificates) == 0 {
		return nil
	}
	key, _ := st.config.Certificates[0].PrivateKey.(*tpm.Key)
	return key
}

// keepTPMKey goes on with an unchanged key, so that a reload keeps its queue and its failure.
func (st *state) keepTPMKey(previous *state) {
	old, next := previous.tpmKey(), st.tpmKey()
	if old != nil && next != nil && old.IsSame(next) {
		st.config.Certificates[0].PrivateKey = old // withoutALPN has the same slice.
	}
}

// CheckTPM returns why the TPM with the private key fails, or is slow. It does not wait, and
// returns nil for any other key.
func (s *Source) CheckTPM() error {
	if key := s.state.Load().tpmKey(); key != nil {
		return key.Check()
	}
	return nil
}

// configFor returns the configuration for one handshake.
func (st *state) configFor(hello *tls.ClientHelloInfo) *tls.Config {
	if st.challenge != nil && isChallenge(hello) {
		return st.challenge
	}
	speaks := func(p string) bool { return slices.Contains(st.config.NextProtos, p) }
	if !slices.ContainsFunc(hello.SupportedProtos, speaks) {
		// with the other one, crypto/tls would refuse a client that offers only other protocols
		return st.withoutALPN
	}
	return st.config
}

// Verify checks the certificate of a client again after its handshake, against the authorities and
// revocation lists that are in force now.
func (s *Source) Verify(client tls.ConnectionState) error {
	verify := s.state.Load().config.VerifyConnection
	if verify == nil {
		return nil
	}
	client.VerifiedChains = nil // the authorities may have changed since
	return verify(client)
}

// Certificates returns the certificates and revocation lists that are in force, in the order of the
// options.
func (s *Source) Certificates() []Info { return slices.Clone(s.state.Load().infos) }

// Warnings returns the warnings about the files and options that are in force.
func (s *Source) Warnings() []Warning { return slices.Clone(s.state.Load().warnings) }

// Expiring returns those of Certificates that have expired or expire within the duration ahead
// after now.
func (s *Source) Expiring(now time.Time, ahead time.Duration) []Info {
	return slices.DeleteFunc(s.Certificates(), func(i Info) bool {
		return i.NotAfter.IsZero() || i.NotAfter.After(now.Add(ahead))
	})
}

// MonthAhead is how long before a certificate expires the operator should get a warning.
const MonthAhead = 30 * 24 * time.Hour
