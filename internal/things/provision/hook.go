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
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
)

const hookTimeout = 5 * time.Second

// hookResponse is the answer of a pre-provisioning hook, a web service that allows or refuses each
// device.
type hookResponse struct {
	// Allow is true if the device may be provisioned.
	Allow bool `json:"allowProvisioning"`
	// Overrides has parameters that replace or add to those of the device.
	Overrides map[string]string `json:"parameterOverrides"`
}

// askHook asks a template's hook about a device, and returns the device's parameters with the
// hook's overrides. If h is nil, it returns a copy of the parameters.
func (p *Provisioning) askHook(
	c iot.Call, template string, h *Hook, parameters map[string]string, event iot.Object,
) (map[string]string, error) {
	values := make(map[string]string)
	maps.Copy(values, parameters)
	if h == nil {
		return values, nil
	}
	v, err := p.callHook(c, h.URL, event.With("parameters", values))
	if e, ok := errors.AsType[*url.Error](err); ok {
		// The URL is left out, because it may contain a secret.
		err = e.Err
	}
	p.recordHookResult(c.Tenant, template, err)
	if err != nil {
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

// A HookFault describes a pre-provisioning hook whose last call has failed. Such a hook is a web
// service that a provisioning template names, and that allows or refuses each device. It also
// describes a CA whose template has failed for the last device.
type HookFault struct {
	// Tenant is the tenant of the template. It is empty for the broker's own templates.
	Tenant string
	// Template is the name of the template that has the hook, or caPrefix and the id of the CA.
	Template string
	// Count is the number of calls in a row that have failed.
	Count int
	// Last is the time of the last failed call.
	Last time.Time
	// Err is the error of that call.
	Err error
}

// caPrefix begins HookFault.Template for a CA. The name of a template has no slash.
const caPrefix = "cacert/"

// Summary says what fails, without the error.
func (f HookFault) Summary() string {
	subject := "the provisioning hook of " + f.Template
	if id, isCA := strings.CutPrefix(f.Template, caPrefix); isCA {
		subject = "just-in-time provisioning by the CA " + id
	}
	if f.Tenant != "" {
		subject += " in the tenant " + f.Tenant
	}
	return subject + " fails"
}

const (
	// faultRetention is how long a fault is reported.
	faultRetention = 10 * time.Minute
	// maxFaults is the number of faults that are kept.
	maxFaults = 1000
	// maxFaultsPerTenant is how many of these one tenant may have.
	maxFaultsPerTenant = 10
)

// recordHookResult records a failed call of a hook, or forgets the hook's failures if err is nil.
func (p *Provisioning) recordHookResult(tenant, template string, err error) {
	key := [2]string{tenant, template}
	p.mu.Lock()
	defer p.mu.Unlock()
	count := p.hookFaults[key].Count
	delete(p.hookFaults, key)
	if len(p.hookFaults) == maxFaults {
		p.expireFaults()
	}
	if err != nil && len(p.hookFaults) < maxFaults && (tenant == "" || p.mayRecordFault(tenant)) {
		p.hookFaults[key] = HookFault{tenant, template, count + 1, time.Now(), err}
	}
}

// mayRecordFault reports whether a tenant has fewer than maxFaultsPerTenant recent faults. The
// caller holds mu.
func (p *Provisioning) mayRecordFault(tenant string) bool {
	n := 0
	for _, f := range p.hookFaults {
		if f.Tenant == tenant && time.Since(f.Last) <= faultRetention {
			n++
		}
	}
	return n < maxFaultsPerTenant
}

// expireFaults removes the faults that are older than faultRetention. The caller holds mu.
func (p *Provisioning) expireFaults() {
	maps.DeleteFunc(p.hookFaults,
		func(_ [2]string, f HookFault) bool { return time.Since(f.Last) > faultRetention })
}

// HookFaults returns the hooks that have failed lately on this node, and have not worked since.
func (p *Provisioning) HookFaults() []HookFault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expireFaults()
	return slices.SortedFunc(maps.Values(p.hookFaults),
		func(a, b HookFault) int { return b.Last.Compare(a.Last) })
}

// callHook posts an event to a hook, and returns the hook's response.
func (p *Provisioning) callHook(
	c iot.Call, hookURL string, event iot.Object,
) (v hookResponse, _ error) {
	ctx, cancel := context.WithTimeout(c, hookTimeout)
	defer cancel()
	// Encoding cannot fail, because the event has only strings.
	text, _ := plainjson.Marshal(event)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, hookURL, bytes.NewReader(text))
	if err != nil {
		return v, err
	}
	r.Header.Set("Content-Type", "application/json")
	client := http.Client{
		Transport: &http.Transport{
			DialContext:            p.hookPolicy(c.Tenant).Dial,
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
	// An error from closing does not matter once the body has been read.
	defer func() { _ = response.Body.Close() }()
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
