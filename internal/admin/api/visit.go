package api

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/transport"
	"github.com/uniomq/unio/internal/transport/websocket"
	"github.com/uniomq/unio/mqtt"
)

// maxVisitors is how many operators may be MQTT clients at the same time.
const maxVisitors = 16

// visits lets operators connect as MQTT clients. The console is a page that may connect only to
// where it has come from, so it cannot use the listeners for clients.
type visits struct {
	visit func(
		w http.ResponseWriter, r *http.Request, listener string, client net.Addr,
	) (*transport.Visitor, error)
	api  *admin.API
	open chan struct{} // holds a value for each visitor
}

func (v *visits) mount() {
	v.api.Handle("GET /api/v1/mqtt", accounts.Publish, http.HandlerFunc(v.serve))
}

// serve answers GET /api/v1/mqtt?listener=NAME, until the connection ends.
func (v *visits) serve(w http.ResponseWriter, r *http.Request) {
	caller, name := admin.CallerOf(r.Context()), r.URL.Query().Get("listener")
	if !caller.May(accounts.ReadPayloads) {
		admin.NewProblem(http.StatusForbidden, "not_allowed",
			"an MQTT client also needs the scope payloads:read").Write(w)
		return
	}
	select {
	case v.open <- struct{}{}:
		defer func() { <-v.open }()
	default:
		admin.NewProblem(http.StatusTooManyRequests, "too_many_clients",
			"too many operators are already connected as MQTT "+
				"clients").WithHeader("Retry-After", "10").Write(w)
		return
	}
	visitor, err := v.visit(w, r, name, admin.AddressOf(r.Context()))
	if refused, ok := errors.AsType[*websocket.Refusal](err); ok {
		admin.NewProblem(http.StatusBadRequest, "no_websocket", refused.Text).Write(w)
		return
	}
	if errors.Is(err, transport.ErrNoListener) {
		admin.NotFound("unknown_listener", err.Error()).WithField("query.listener").Write(w)
		return
	}
	if err != nil {
		return // the client has disconnected
	}
	v.api.Report(r, "connect-mqtt", slog.String("listener", visitor.Listener))
	visitor.End(endOf(visitor.Gone, v.api.Done(), caller.Ended()))
}

var errLoggedOut = fmt.Errorf("the session of the operator has ended: %w", mqtt.NotAuthorized)

// endOf waits until the client has gone or must go, and says why it must.
func endOf(gone, shutdown, rightsEnded <-chan struct{}) error {
	select {
	case <-gone:
		return nil
	case <-shutdown:
		return mqtt.ServerShuttingDown
	case <-rightsEnded:
		return errLoggedOut
	}
}
