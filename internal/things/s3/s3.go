// Package s3 reads job documents and firmware from the S3-compatible store that the operator has
// configured, and makes presigned URLs for devices. It never writes to the store. See ADR 131.
//
// All tenants share the operator's access key. So each use of an object passes settings.allow,
// which keeps a tenant within its own folder.
package s3

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/iot"
)

const (
	// maxReads is the number of requests that a node has open at the store.
	maxReads = 32
	// maxTenantReads is the number of those requests that one tenant, or the broker itself, may
	// have.
	maxTenantReads = 8
)

// Store is the client of the store. It refuses everything until a configuration is in force.
type Store struct {
	// log is the broker's log.
	log *slog.Logger
	// settings are those in force. They are nil if no store is configured.
	settings atomic.Pointer[settings]
	// client sends the requests.
	client http.Client
	// readSlots bounds the requests that are open.
	readSlots fairpool.Slots

	// mu guards the following fields.
	mu sync.Mutex
	// faults is the number of failures since the store has last responded as it should.
	faults int
	// lastFault is the last of those failures, or nil.
	lastFault error

	// faultLog limits the log lines about failures.
	faultLog rate.Sometimes
}

// settings are a parsed configuration.
type settings struct {
	// endpoint is where the broker reaches the store, and deviceEndpoint where devices do.
	endpoint, deviceEndpoint url.URL
	// key signs all requests.
	key sigv4.S3Key
	// tenantFolder has a folder for each tenant. It is empty if tenants may not use the store.
	tenantFolder string
}

// New returns a Store without a configuration.
func New(log *slog.Logger) *Store {
	s := &Store{log: log, faultLog: rate.Sometimes{Interval: time.Minute}}
	s.readSlots.SetLimits(maxReads, maxTenantReads)
	s.client = http.Client{
		Transport: &http.Transport{
			DialContext: reach.Policy{}.Dial, DisableCompression: true,
			MaxIdleConnsPerHost: maxTenantReads, IdleConnTimeout: time.Minute,
			MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	return s
}

// Prepare reads the access key, and returns a function that puts a configuration in force. An error
// is about things_s3_key_file.
func (s *Store) Prepare(cfg config.S3) (use func(), _ error) {
	var next *settings
	use = func() {
		s.settings.Store(next)
		s.setFault(nil)
	}
	if cfg.Endpoint == "" {
		return use, nil
	}
	const maxKeyFile = 4 << 10
	text, err := files.Read(cfg.KeyFile, maxKeyFile)
	if err != nil {
		return nil, err
	}
	id, secret, _ := strings.Cut(strings.TrimSpace(string(text)), ":")
	if id == "" || secret == "" || strings.ContainsAny(id+secret, "\r\n") {
		return nil, errors.New(cfg.KeyFile + ": expected one line, ID:SECRET")
	}
	region := cmp.Or(cfg.Region, "us-east-1")
	next = &settings{
		endpoint:       parseEndpoint(cfg.Endpoint),
		deviceEndpoint: parseEndpoint(cmp.Or(cfg.DeviceEndpoint, cfg.Endpoint)),
		key:            sigv4.S3Key{ID: id, Secret: secret, Region: region},
		tenantFolder:   cfg.TenantFolder,
	}
	return use, nil
}

// parseEndpoint parses SCHEME://HOST, which package config has checked.
func parseEndpoint(text string) url.URL {
	scheme, host, _ := strings.Cut(text, "://")
	return withoutDefaultPort(url.URL{Scheme: scheme, Host: host})
}

// Close closes the idle connections.
func (s *Store) Close() { s.client.CloseIdleConnections() }

var errNoStore = iot.InvalidRequest.Errorf("the broker has no S3 store for this: its operator " +
	"must set things_s3_endpoint, and for tenants also things_s3_tenant_folder")

// allow returns an error unless a tenant may use an object. The tenant "" stands for the broker
// itself, which may use all objects. s may be nil.
func (s *settings) allow(tenant string, o Object) error {
	if s == nil || tenant != "" && s.tenantFolder == "" {
		return errNoStore
	}
	if err := o.check(); err != nil {
		return err
	}
	folder := s.tenantFolder + "/" + tenant + "/"
	if tenant != "" && !strings.HasPrefix(o.String(), folder) {
		return iot.InvalidRequest.Errorf("expected an object below %s, not %.200q", folder, o)
	}
	return nil
}

// Allow returns an error unless a tenant may use an object. It does not ask the store.
func (s *Store) Allow(tenant string, o Object) error { return s.settings.Load().allow(tenant, o) }

// Locate returns the object that a URL names, if a tenant may use it. It does not ask the store.
func (s *Store) Locate(tenant, link string) (Object, error) {
	return s.settings.Load().locate(tenant, link)
}

func (s *settings) locate(tenant, link string) (Object, error) {
	if s == nil {
		return Object{}, errNoStore
	}
	o, err := s.parseLink(link)
	if err != nil {
		return Object{}, err
	}
	return o, s.allow(tenant, o)
}

// Presign returns a URL with which a device can download the object that a link names. It does not
// ask the store. The URL has no character that JSON must escape.
func (s *Store) Presign(tenant, link string, lifetime time.Duration) (string, error) {
	settings := s.settings.Load()
	o, err := settings.locate(tenant, link)
	if err != nil {
		return "", err
	}
	return settings.presign(settings.deviceEndpoint, o, lifetime), nil
}

// presign returns the signed URL of an object at an endpoint.
func (s *settings) presign(endpoint url.URL, o Object, lifetime time.Duration) string {
	endpoint.Path = "/" + o.String()
	if o.Version != "" {
		endpoint.RawQuery = url.Values{"versionId": {o.Version}}.Encode()
	}
	return s.key.PresignGet(endpoint, clock.Now(), lifetime)
}

// setFault counts a failure of the store, and logs one a minute. nil says that the store works.
func (s *Store) setFault(err error) {
	s.mu.Lock()
	s.faults++
	if err == nil {
		s.faults = 0
	}
	s.lastFault = err
	s.mu.Unlock()
	if err != nil {
		s.faultLog.Do(func() { s.log.Error("things: the S3 store fails: " + err.Error()) })
	}
}

// Faults returns the number of failures since the store has last worked, and the last of them.
func (s *Store) Faults() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults, s.lastFault
}

// ReportUnsigned counts it as a failure that a device has not got the document of a job, because
// Presign has failed. The job was accepted under another configuration, or on another node.
func (s *Store) ReportUnsigned(job, tenant string, err error) {
	if tenant != "" {
		job += " of the tenant " + tenant
	}
	s.setFault(fmt.Errorf("no presigned URL for the job %s: %w", job, err))
}
