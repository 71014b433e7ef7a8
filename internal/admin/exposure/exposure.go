// Package exposure reports the listeners that let anybody on the network in without a login. An
// operator who wants that can dismiss the problem for a listener.
package exposure

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
)

// Document is the name of the document in a cluster, and its key in format.ConsoleTable.
const Document = "dismissed"

// maxDismissed is how many listeners the document names. Further ones replace the oldest.
const maxDismissed = 1000

// dismissed is the content of the Document.
type dismissed struct {
	Anonymous []string `json:"anonymous"` // These are the names of listeners.
}

// Options are what the Feature needs of a server.
type Options struct {
	Broker *broker.Broker
	Shared files.Shared
}

// Feature is the part of a server that reports open listeners.
type Feature struct {
	o         Options
	document  *state.Document
	open      atomic.Pointer[[]string]
	dismissed atomic.Pointer[dismissed]
}

// New returns the Feature of a server.
func New(o Options) *Feature {
	f := &Feature{o: o}
	local := state.Value{Store: o.Broker.Store, Table: format.ConsoleTable, Key: Document}
	f.document = state.New(o.Shared, state.Named(Document), local, f.use)
	f.open.Store(new([]string))
	f.dismissed.Store(new(dismissed))
	return f
}

// Prepare implements part.Part.
func (f *Feature) Prepare(cfg *config.Config) (part.Prepared, error) {
	var open []string
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; isOpen(l) {
			open = append(open, l.Name())
		}
	}
	return part.Prepared{Use: func() { f.open.Store(&open) }}, nil
}

func isOpen(l *config.Listener) bool {
	address, err := netip.ParseAddr(l.Address)
	isLocal := l.Path != "" || l.Address == "localhost" || l.BindInterface == "lo" ||
		err == nil && address.IsLoopback()
	needsKey := l.TLS.RequireCertificate || l.TLS.PSKHint != ""
	return l.AllowAnonymous && !isLocal && !needsKey
}

// Start implements part.Part.
func (f *Feature) Start() error {
	text, err := f.document.Read()
	if err != nil {
		return err
	}
	if err := f.use(text); err != nil || len(text) == 0 {
		return err
	}
	_ = f.document.Share() // The broker may have been alone. Otherwise the next change does this.
	return nil
}

// Close implements part.Part.
func (*Feature) Close(context.Context) error { return nil }

// Documents returns the document with what operators have dismissed.
func (f *Feature) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return f.use(text) },
	}}
}

func parse(text []byte) (*dismissed, error) {
	d := new(dismissed)
	if len(text) == 0 {
		return d, nil
	}
	return d, format.Console.Unmarshal(text, d)
}

func (f *Feature) use(text []byte) error {
	d, err := parse(text)
	if err == nil {
		f.dismissed.Store(d)
	}
	return err
}

// Problems returns the open listeners that are not dismissed.
func (f *Feature) Problems(c *admin.Caller) (all []api.Finding) {
	if c.Tenant != "" {
		return nil
	}
	for _, name := range *f.open.Load() {
		if slices.Contains(f.dismissed.Load().Anonymous, name) {
			continue
		}
		all = append(all, api.Finding{
			Kind: "settings", Severity: api.SeverityWarning, Cause: api.CauseAnonymous, Name: name,
			Count: 1, Subject: api.CauseAnonymous,
			Text: "anybody on the network can connect without a login: close the broker with " +
				"'unio rules learn', or accept this with 'unio status --dismiss " + name + "'",
		})
	}
	return all
}

type listenerQuery struct {
	Listener string `query:"listener" required:"true" maxLength:"300" doc:"the name in the problem"`
}

// Routes adds the operations that dismiss the problem of a listener, and take that back.
func (f *Feature) Routes(a *admin.API, _ *fanout.Nodes) {
	const path = "/problems/dismissed/anonymous"
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodPut, path, "dismiss-anonymous",
		"Why", "Accept that a listener is open to anonymous clients"),
		func(ctx context.Context, in *listenerQuery) (*struct{}, error) {
			return nil, f.set(ctx, in.Listener, true)
		})
	admin.Add(a, accounts.WriteConfig, admin.Describe(http.MethodDelete, path, "restore-anonymous",
		"Why", "Show again that a listener is open to anonymous clients"),
		func(ctx context.Context, in *listenerQuery) (*struct{}, error) {
			return nil, f.set(ctx, in.Listener, false)
		})
}

func (f *Feature) set(ctx context.Context, listener string, isDismissed bool) error {
	admin.Note(ctx, slog.String("listener", listener))
	// In a cluster, the listener may be that of another node.
	if isDismissed && !f.o.Broker.InCluster() && !slices.Contains(*f.open.Load(), listener) {
		return admin.NotFound("unknown_listener",
			"no listener with this name is open to anonymous clients: see 'unio status'")
	}
	err := f.document.Change(func(text []byte) ([]byte, error) {
		return edited(text, listener, isDismissed)
	})
	if problem := admin.Disagreement(err); problem != nil {
		return problem
	}
	return err
}

func edited(text []byte, listener string, isDismissed bool) ([]byte, error) {
	d, err := parse(text)
	if err != nil {
		return nil, err
	}
	d.Anonymous = slices.DeleteFunc(d.Anonymous, func(name string) bool { return name == listener })
	if isDismissed {
		d.Anonymous = append(d.Anonymous[max(len(d.Anonymous)+1-maxDismissed, 0):], listener)
	}
	return format.Console.Marshal(d)
}
