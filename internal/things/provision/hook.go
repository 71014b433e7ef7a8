package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

const hookTime = 5 * time.Second

type verdict struct {
	Allow     bool              `json:"allowProvisioning"`
	Overrides map[string]string `json:"parameterOverrides"`
}

// askHook returns the parameters for the template. h may be nil.
func (p *Provisioning) askHook(
	c iot.Call, template string, h *Hook, parameters map[string]string, event iot.Object,
) (map[string]string, error) {
	values := make(map[string]string)
	if maps.Copy(values, parameters); h == nil {
		return values, nil
	}
	v, err := p.post(c, h.URL, event.With("parameters", values))
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // the URL may have a secret
	}
	if p.noteHook(c.Tenant, template, err); err != nil {
		p.log.Warn("things: a provisioning hook has failed", slog.String("template", template),
			slog.String("tenant", c.Tenant), slog.Any("error", err))
		return nil, iot.Internal.Errorf("the hook has failed: try again")
	}
	if !v.Allow {
		return nil, iot.Forbidden.Errorf("the hook has refused the device")
	}
	maps.Copy(values, v.Overrides)
	return values, nil
}

// A HookFault is about a hook whose last call has failed.
type HookFault struct {
	Tenant, Template string
	Count            int // calls in a row
	Last             time.Time
	Err              error
}

const (
	faultTime = 10 * time.Minute // for which a fault is reported
	maxFaults = 1000
	// tenantFaults is how many of them one tenant may have.
	tenantFaults = 10
)

func (p *Provisioning) noteHook(tenant, template string, err error) {
	key := [2]string{tenant, template}
	p.mu.Lock()
	defer p.mu.Unlock()
	count := p.faults[key].Count
	if delete(p.faults, key); len(p.faults) == maxFaults {
		p.forgetFaults()
	}
	if err != nil && len(p.faults) < maxFaults && (tenant == "" || p.hasFewFaults(tenant)) {
		p.faults[key] = HookFault{tenant, template, count + 1, time.Now(), err}
	}
}

// hasFewFaults reports whether a tenant may have another fault. mu is held.
func (p *Provisioning) hasFewFaults(tenant string) bool {
	n := 0
	for _, f := range p.faults {
		if f.Tenant == tenant && time.Since(f.Last) <= faultTime {
			n++
		}
	}
	return n < tenantFaults
}

// forgetFaults removes the old ones. mu is held.
func (p *Provisioning) forgetFaults() {
	maps.DeleteFunc(p.faults,
		func(_ [2]string, f HookFault) bool { return time.Since(f.Last) > faultTime })
}

// HookFaults returns the hooks that have failed lately on this node, and have not worked since.
func (p *Provisioning) HookFaults() []HookFault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetFaults()
	return slices.SortedFunc(maps.Values(p.faults),
		func(a, b HookFault) int { return b.Last.Compare(a.Last) })
}

func (p *Provisioning) post(c iot.Call, to string, event iot.Object) (v verdict, _ error) {
	ctx, cancel := context.WithTimeout(c, hookTime)
	defer cancel()
	text, _ := json.Marshal(event) // it has only strings
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(text))
	if err != nil {
		return v, err
	}
	r.Header.Set("Content-Type", "application/json")
	client := http.Client{
		Transport: &http.Transport{
			DialContext:            p.reach(c.Tenant).Dial,
			DisableKeepAlives:      true,
			MaxResponseHeaderBytes: maxRequest,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	response, err := client.Do(r)
	if err != nil {
		return v, err
	}
	defer func() { _ = response.Body.Close() }() // it is read
	if response.StatusCode != http.StatusOK {
		return v, fmt.Errorf("expected the status 200, not %.100s", response.Status)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxRequest))
	if err != nil {
		return v, err
	}
	if err := iot.CheckDepth(body); err != nil {
		return v, err
	}
	err = json.NewDecoder(bytes.NewReader(body)).Decode(&v)
	return v, err
}
