package jwt

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/failover"
	"github.com/uniomq/unio/internal/lib/jwks"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/transport/certs"
)

var (
	errNoKeys = errors.New("the keys have not been fetched yet")
	errNoKey  = errors.New("unknown key")
)

// The limits for fetching keys.
const (
	fetchTimeout = 10 * time.Second // time limit of one fetch
	// fetchPause is the pause between two fetches, even if many tokens name unknown keys.
	fetchPause = 10 * time.Second
)

// keys are the keys of a backend: the fixed ones, and those fetched from the URL.
type keys struct {
	fixed   jwks.Set                 // only those of a JWKS have ids; an empty id fits every token
	fetched atomic.Pointer[jwks.Set] // nil if there is no URL, or until the first successful fetch
	url     string
	client  *http.Client
	refresh time.Duration
	failed  func(error)
	skipped func(string)

	missing chan struct{} // receives a value when a token names an unknown key
	cancel  context.CancelFunc
	done    sync.WaitGroup

	mu   sync.Mutex    // guards next
	next chan struct{} // closed at the end of the next fetch, even if it fails
}

func newKeys(o *Options) (*keys, error) {
	k := &keys{
		url: o.JWKSURL, refresh: o.Refresh, failed: o.FetchFailed, missing: make(chan struct{}, 1),
		next: make(chan struct{}), cancel: func() {}, skipped: o.KeysSkipped,
	}
	for _, text := range o.Keys {
		public, err := parsePEM(text)
		if err != nil {
			return nil, err
		}
		k.fixed.Keys = append(k.fixed.Keys, jwks.Key{Key: public})
	}
	if o.Secret != nil {
		k.fixed.Keys = append(k.fixed.Keys, jwks.Key{Key: o.Secret})
	}
	if o.JWKS != nil {
		set, err := jwks.Parse(o.JWKS)
		if err != nil {
			return nil, auth.InOption("auth_jwt_jwks_file", err)
		}
		k.fixed = jwks.Set{Keys: append(k.fixed.Keys, set.Keys...), Skipped: set.Skipped}
		k.logSkipped(fileSource, set, nil)
	}
	if k.url == "" {
		return k, nil
	}
	if k.refresh <= 0 {
		k.refresh = DefaultRefresh
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = new(failover.Dialer).DialContext
	transport.MaxResponseHeaderBytes = readlimit.MaxHeader
	var err error
	if transport.TLSClientConfig, err = certs.Trusting(o.CA); err != nil {
		return nil, err
	}
	k.client = &http.Client{
		Transport: transport, Timeout: fetchTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error {
			// The status is then not 200, so the fetch fails: keys come only from the configured
			// URL.
			return http.ErrUseLastResponse
		},
	}
	ctx, cancel := context.WithCancel(context.Background())
	k.cancel = cancel
	k.done.Go(func() { k.run(ctx) })
	return k, nil
}

func (k *keys) close() {
	k.cancel()
	k.done.Wait()
	if k.client != nil {
		k.client.CloseIdleConnections()
	}
}

// run fetches the keys until ctx ends. If a fetch fails, the keys of the last successful fetch stay
// in use.
func (k *keys) run(ctx context.Context) {
	for ctx.Err() == nil {
		set, err := k.fetch(ctx)
		wait := k.refresh
		if err == nil {
			before := k.fetched.Swap(&set)
			k.logSkipped(urlSource, set, before)
		} else if ctx.Err() == nil {
			wait = min(wait, fetchPause)
			if k.failed != nil {
				k.failed(fmt.Errorf("fetch the keys of tokens: %w", err))
			}
		}
		select { // this fetch has answered all earlier requests
		case <-k.missing:
		default:
		}
		k.mu.Lock()
		close(k.next)
		k.next = make(chan struct{})
		k.mu.Unlock()
		auth.Pause(ctx, min(wait, fetchPause), nil)
		auth.Pause(ctx, wait-fetchPause, k.missing)
	}
}

// The beginnings of the reports about skipped keys.
const (
	fileSource = "the JWKS of auth_jwt_jwks_file: "
	urlSource  = "the JWKS of auth_jwt_jwks_url: "
)

// logSkipped reports the skipped keys of a set, unless the set before had the same. before may be
// nil.
func (k *keys) logSkipped(source string, set jwks.Set, before *jwks.Set) {
	if k.skipped != nil && set.Skipped != "" && (before == nil || before.Skipped != set.Skipped) {
		k.skipped(source + set.Skipped)
	}
}

// SkippedKeys implements auth.KeySkipper.
func (b *Backend) SkippedKeys() (reports []string) {
	if skipped := b.keys.fixed.Skipped; skipped != "" {
		reports = append(reports, fileSource+skipped)
	}
	if set := b.keys.fetched.Load(); set != nil && set.Skipped != "" {
		reports = append(reports, urlSource+set.Skipped)
	}
	return reports
}

func (k *keys) fetch(ctx context.Context) (jwks.Set, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url, nil)
	if err != nil {
		return jwks.Set{}, err
	}
	res, err := k.client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // the error's text repeats the URL
			err = u.Err
		}
		return jwks.Set{}, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return jwks.Set{}, fmt.Errorf("expected status 200, not %d", res.StatusCode)
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, jwks.MaxBytes+1))
	if err != nil {
		return jwks.Set{}, err
	}
	return jwks.Parse(text)
}

// find returns the keys that may verify a token.
func (k *keys) find(ctx context.Context, t *gojwt.Token) (any, error) {
	id, _ := t.Header["kid"].(string)
	found := k.matching(id, t.Method.Alg())
	if len(found) == 0 && k.url != "" {
		k.mu.Lock()
		next := k.next
		k.mu.Unlock()
		if found = k.matching(id, t.Method.Alg()); len(found) == 0 {
			k.await(ctx, next)
			found = k.matching(id, t.Method.Alg())
		}
		if len(found) == 0 && k.fetched.Load() == nil {
			return nil, errNoKeys
		}
	}
	if len(found) == 0 {
		return nil, errNoKey
	}
	return gojwt.VerificationKeySet{Keys: found}, nil
}

// await requests a fetch and waits for its end. It does not wait much longer than one immediate
// fetch normally takes.
func (k *keys) await(ctx context.Context, next <-chan struct{}) {
	select {
	case k.missing <- struct{}{}:
	default: // a fetch is already requested
	}
	const patience = 2 * time.Second
	auth.Pause(ctx, patience, next)
}

// matching returns the keys with this id that can be used with the algorithm. If id is empty, it
// returns the keys with any id.
func (k *keys) matching(id, algorithm string) []gojwt.VerificationKey {
	all := k.fixed.Keys
	if set := k.fetched.Load(); set != nil {
		all = append(slices.Clip(all), set.Keys...)
	}
	var found []gojwt.VerificationKey
	for _, key := range all {
		if (id == "" || key.ID == "" || key.ID == id) &&
			(key.Algorithm == "" || key.Algorithm == algorithm) && fits(key.Key, algorithm) {
			found = append(found, key.Key)
		}
	}
	return found
}

// fits reports whether a key has the right type for an algorithm. A public key is never used as a
// secret.
func fits(key any, algorithm string) bool {
	_, secret := key.([]byte)
	return secret == (algorithm[0] == 'H')
}

// parsePEM reads a public key or a certificate.
func parsePEM(text []byte) (any, error) {
	block, _ := pem.Decode(text)
	if block != nil {
		switch block.Type {
		case "PUBLIC KEY":
			if key, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
				return key, nil
			}
		case "RSA PUBLIC KEY":
			if key, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
				return key, nil
			}
		case "CERTIFICATE":
			if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
				return cert.PublicKey, nil
			}
		}
	}
	return nil, errors.New("expected a public key or a certificate in PEM")
}
