package jwt

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/json"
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

	"github.com/MicahParks/jwkset"
	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/bounded"
	"github.com/uniomq/unio/internal/transport/certs"
)

var (
	errNoKeys = errors.New("the keys have not been fetched yet")
	errNoKey  = errors.New("unknown key")
)

// The limits for fetching keys.
const (
	maxJWKS      = 1 << 20          // length of a JWKS, in bytes
	maxKeys      = 100              // number of keys in a JWKS
	fetchTimeout = 10 * time.Second // time limit of one fetch
	// fetchPause is the pause between two fetches, even if many tokens name unknown keys.
	fetchPause = 10 * time.Second
)

// key is one key that can verify signatures.
type key struct {
	id        string // the kid in the JWKS; empty fits every token
	algorithm string // empty allows every algorithm that fits the key
	key       any
}

// keys are the keys of a backend: the fixed ones, and those fetched from the URL.
type keys struct {
	fixed   []key
	fetched atomic.Pointer[[]key] // nil if there is no URL, or until the first successful fetch
	url     string
	client  *http.Client
	refresh time.Duration
	failed  func(error)

	missing chan struct{} // receives a value when a token names an unknown key
	cancel  context.CancelFunc
	done    sync.WaitGroup

	mu   sync.Mutex    // guards next
	next chan struct{} // closed at the end of the next fetch, even if it fails
}

func newKeys(o *Options) (*keys, error) {
	k := &keys{
		url: o.JWKSURL, refresh: o.Refresh, failed: o.FetchFailed, missing: make(chan struct{}, 1),
		next: make(chan struct{}), cancel: func() {},
	}
	for _, text := range o.Keys {
		public, err := parsePEM(text)
		if err != nil {
			return nil, err
		}
		k.fixed = append(k.fixed, key{key: public})
	}
	if o.Secret != nil {
		k.fixed = append(k.fixed, key{key: o.Secret})
	}
	if o.JWKS != nil {
		set, err := parseJWKS(o.JWKS)
		if err != nil {
			return nil, err
		}
		k.fixed = append(k.fixed, set...)
	}
	if k.url == "" {
		return k, nil
	}
	if k.refresh <= 0 {
		k.refresh = DefaultRefresh
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxResponseHeaderBytes = bounded.MaxHeader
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
			k.fetched.Store(&set)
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

func (k *keys) fetch(ctx context.Context) ([]key, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url, nil)
	if err != nil {
		return nil, err
	}
	res, err := k.client.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // the error's text repeats the URL
			err = u.Err
		}
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("expected status 200, not %d", res.StatusCode)
	}
	text, err := io.ReadAll(io.LimitReader(res.Body, maxJWKS+1))
	if err != nil {
		return nil, err
	}
	return parseJWKS(text)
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
	all := k.fixed
	if set := k.fetched.Load(); set != nil {
		all = append(slices.Clip(all), *set...)
	}
	var found []gojwt.VerificationKey
	for _, key := range all {
		if (id == "" || key.id == "" || key.id == id) &&
			(key.algorithm == "" || key.algorithm == algorithm) && fits(key.key, algorithm) {
			found = append(found, key.key)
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

// parseJWKS reads the signature keys of a JWKS. It skips keys of unknown types (RFC 7517, 5).
func parseJWKS(text []byte) ([]key, error) {
	var set jwkset.JWKSMarshal
	if len(text) > maxJWKS {
		return nil, fmt.Errorf("expected a JWKS of at most %d bytes", maxJWKS)
	}
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, errors.New("expected a JWKS: a JSON object with keys")
	}
	var all []key
	for _, m := range set.Keys {
		if m.USE != "" && m.USE != jwkset.UseSig {
			continue
		}
		jwk, err := jwkset.NewJWKFromMarshal(m, jwkset.JWKMarshalOptions{Private: true},
			jwkset.JWKValidateOptions{})
		if errors.Is(err, jwkset.ErrUnsupportedKey) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("expected a JWKS, but its key %q is not valid", m.KID)
		}
		k := key{id: m.KID, algorithm: m.ALG.String(), key: jwk.Key()}
		if private, ok := k.key.(crypto.Signer); ok {
			k.key = private.Public()
		}
		all = append(all, k)
	}
	if len(all) == 0 || len(all) > maxKeys {
		return nil, fmt.Errorf("expected a JWKS with 1 to %d keys for signatures, not %d",
			maxKeys, len(all))
	}
	return all, nil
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
