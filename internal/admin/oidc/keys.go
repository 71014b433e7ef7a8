package oidc

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/jwks"
)

// keyFilter fetches the provider's JWKS, and passes on only the keys that can be used. The library
// would refuse the whole set for one odd key.
type keyFilter struct {
	network *network
	log     *slog.Logger
	skipped atomic.Value // the text of jwks.Set.Skipped, from the last set
}

// RoundTrip implements http.RoundTripper.
func (f *keyFilter) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := f.network.RoundTrip(r)
	if err != nil || answer.StatusCode != http.StatusOK {
		return answer, err
	}
	text, _ := io.ReadAll(answer.Body) // it is in memory
	set, err := jwks.Parse(text)
	if err != nil {
		return nil, err
	}
	before := f.skipped.Swap(set.Skipped)
	if set.Skipped != "" && before != set.Skipped {
		f.log.Warn(f.report())
	}
	if text, err = set.PublicJSON(); err != nil {
		return nil, err
	}
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
	return answer, nil
}

func (f *keyFilter) report() string {
	skipped, _ := f.skipped.Load().(string)
	if skipped == "" {
		return ""
	}
	return "the JWKS of admin_oidc_issuer: " + skipped
}

// SkippedKeys says which keys of the provider cannot be used. It is empty if there are none.
func (p *Provider) SkippedKeys() string { return p.keys.report() }
