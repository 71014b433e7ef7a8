package api

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/logs"
)

// Listener is an address on which the broker serves clients.
type Listener struct {
	Name      string           `json:"name"`
	Protocol  string           `json:"protocol" enum:"mqtt,websockets,http_api,aws_api"`
	TLS       bool             `json:"tls"`
	Anonymous bool             `json:"allow_anonymous"`
	Clients   map[string]int64 `json:"clients" doc:"connected clients, by MQTT version"`
	// CertificateEnds is when the first certificate of the listener expires.
	CertificateEnds time.Time `json:"certificate_ends,omitzero"`
}

var protocols = map[config.Protocol]string{
	config.MQTT: "mqtt", config.WebSockets: "websockets", config.HTTPAPI: "http_api",
	config.AWSAPI: "aws_api",
}

// mountSetup adds what the broker consists of, and how it is set up.
func (s *Sources) mountSetup(a *admin.API) {
	const tag = "The broker"
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/listeners",
		"list-listeners", tag, "List listeners with their certificates"),
		pernode.ListOfOne(s.Nodes, "listeners", s.listeners))
	mountRecords(a, s)
	lines := fanout.Add(s.Nodes, "logs",
		func(_ context.Context, q logQuery) ([]logs.Line, error) {
			return s.Log(q.After, q.Limit), nil
		})
	admin.Add(a, accounts.ReadAudit, admin.Describe(http.MethodGet, "/logs", "get-logs", tag,
		"Get the last lines of the log"),
		func(ctx context.Context, q *logQuery) (*admin.Items[logs.Line], error) {
			found, err := lines.Send(ctx, *q, cmp.Or(q.Node, s.Nodes.Here()))
			if err != nil {
				return nil, err
			}
			mayRead := admin.CallerOf(ctx).May(accounts.ReadPayloads)
			return pernode.Merge(found, func(l *logs.Line, _ string) {
				if !mayRead {
					l.Text = logs.WithoutPayload(l.Text)
				}
			}), nil
		})
	admin.Add(a, accounts.ReadAccess, admin.Describe(http.MethodGet, "/explain", "explain",
		"Why", "Check what a client may do, and which rule decides"), s.explain)
	// The store has payloads, and the flows and connectors of the API with their headers.
	a.HandleRecorded("GET /api/v1/backup", "backup",
		[]accounts.Scope{accounts.WriteConfig, accounts.ReadPayloads, accounts.WriteFlows},
		http.HandlerFunc(s.backup))
}

func (s *Sources) listeners() []Listener {
	ends := map[string]time.Time{}
	s.CertificateEnds(func(name string, end time.Time) { ends[name] = end })
	clients := map[string]map[string]int64{}
	for _, l := range s.Broker.ListenerStats() {
		by := clients[l.Name] // a listener may have several sockets
		if by == nil {
			by = map[string]int64{}
			clients[l.Name] = by
		}
		for i, n := range l.Clients {
			if n > 0 {
				by[broker.Versions[i].String()] += n
			}
		}
	}
	var all []Listener
	for _, l := range s.Listeners() {
		by := clients[l.Name()]
		if by == nil {
			by = map[string]int64{}
		}
		all = append(all, Listener{
			l.Name(), protocols[l.Protocol], l.TLS.On(), l.AllowAnonymous, by, ends[l.Name()].UTC(),
		})
	}
	return all
}

type logQuery struct {
	pernode.One
	After uint64 `query:"after" doc:"only lines with a larger seq"`
	Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
}

// ExplainQuery describes what a client wants to do. The names are those of the flags of unio
// explain.
// ExplainQuery is a request of a client. It is exported so that other inputs can embed it.
type ExplainQuery struct {
	Action      string   `query:"action" required:"true" enum:"connect,publish,will,receive,subscribe,unsubscribe"`
	Topic       string   `query:"topic" doc:"or a filter"`
	QoS         int      `query:"qos" minimum:"0" maximum:"2"`
	Retain      bool     `query:"retain"`
	Size        int      `query:"size" minimum:"0" maximum:"268435455" doc:"of the payload, in bytes"`
	Client      string   `query:"client" doc:"the client id"`
	User        string   `query:"user" doc:"the username; without it the client is anonymous"`
	Tenant      string   `query:"tenant" doc:"unless the listener finds it"`
	Address     string   `query:"address"`
	Listener    string   `query:"listener" doc:"by default the first one"`
	TLS         bool     `query:"tls"`
	CommonName  string   `query:"cn" doc:"of the client's certificate"`
	Subject     string   `query:"subject" doc:"of the client's certificate"`
	Names       []string `query:"san,explode" maxItems:"100" doc:"of the client's certificate"`
	Fingerprint string   `query:"fingerprint" doc:"the SHA-256 of the client's certificate"`
	PSK         string   `query:"psk" doc:"the identity of the pre-shared key"`
	Attributes  []string `query:"attribute,explode" maxItems:"100" doc:"as NAME=VALUE"`
	CleanStart  bool     `query:"clean-start"`
	HasWill     bool     `query:"has-will"`
	Dup         bool     `query:"dup"`
	Groups      []string `query:"group,explode" maxItems:"100"`
	Roles       []string `query:"role,explode" maxItems:"100"`
	MQTTVersion string   `query:"mqtt-version" enum:"3.1,3.1.1,5"`
}

func (q *ExplainQuery) values() url.Values {
	v := url.Values{
		"action": {q.Action}, "group": q.Groups, "role": q.Roles, "san": q.Names,
		"attribute": q.Attributes,
	}
	maps.DeleteFunc(v, func(_ string, values []string) bool { return len(values) == 0 })
	for name, text := range map[string]string{
		"topic": q.Topic, "client": q.Client, "user": q.User, "address": q.Address,
		"listener": q.Listener, "cn": q.CommonName, "mqtt-version": q.MQTTVersion,
		"tenant": q.Tenant, "subject": q.Subject, "fingerprint": q.Fingerprint, "psk": q.PSK,
	} {
		if text != "" {
			v.Set(name, text)
		}
	}
	for name, on := range map[string]bool{
		"retain": q.Retain, "tls": q.TLS, "clean-start": q.CleanStart, "has-will": q.HasWill,
		"dup": q.Dup,
	} {
		if on {
			v.Set(name, "true")
		}
	}
	v.Set("qos", strconv.Itoa(q.QoS))
	v.Set("size", strconv.Itoa(q.Size))
	return v
}

func (s *Sources) explain(
	_ context.Context, q *ExplainQuery,
) (*struct{ Body explain.Answer }, error) {
	answer, err := s.Explain(q.values())
	if err != nil {
		return nil, admin.Invalid("query", err.Error())
	}
	return &struct{ Body explain.Answer }{*answer}, nil
}

// backup answers GET /backup with everything that is stored, in the format of unio db backup.
func (s *Sources) backup(w http.ResponseWriter, r *http.Request) {
	if !s.Config().Persistence {
		admin.NewProblem(http.StatusConflict, "nothing_stored",
			"the broker stores nothing: persistence is false").Write(w)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition",
		fmt.Sprintf(`attachment; filename="unio-%s.backup"`, time.Now().Format("20060102-150405")))
	out := &noted{Writer: &patient{w, http.NewResponseController(w)}}
	switch err := s.Backup(out); {
	case err == nil || r.Context().Err() != nil:
	case out.begun:
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	default:
		w.Header().Del("Content-Disposition")
		admin.NewProblem(http.StatusServiceUnavailable, "no_backup", err.Error()).Write(w)
	}
}

// noted notes whether something was written.
type noted struct {
	io.Writer
	begun bool
}

func (n *noted) Write(p []byte) (int, error) {
	n.begun = true
	return n.Writer.Write(p)
}
