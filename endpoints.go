package unio

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/transport/httpapi"
)

// The server gives information about itself by the HTTP API, and on $CONTROL/broker.

// endpoints returns the endpoints of the HTTP API.
func (s *Server) endpoints() []httpapi.Endpoint {
	endpoints := []httpapi.Endpoint{
		httpapi.Version(s.Version), httpapi.Listeners(s.listening.Listeners),
		httpapi.SysTree(s.sys.Values),
		httpapi.Explain(func(query url.Values) (any, error) { return s.answer(query) }),
	}
	return append(endpoints, httpapi.BanEndpoints(bansOf{s})...)
}

// answer explains what a client may do. The query is as in Question.Query.
func (s *Server) answer(query url.Values) (*Answer, error) {
	q, err := ParseQuestion(query)
	if err != nil {
		return nil, err
	}
	return s.Explain(q)
}

// enableControl turns the endpoint $CONTROL/broker on or off.
func (s *Server) enableControl(cfg *config.Config) {
	if !cfg.EnableControlAPI {
		s.control.Handle(control.BrokerTopic, nil)
		return
	}
	s.control.Handle(control.BrokerTopic, control.BrokerAPI{
		Listeners: s.listening.Listeners, Plugins: s.plugins,
		Asked: func(c *broker.Client, command string) {
			s.log.Log(context.Background(), mosqlog.LevelInformation,
				fmt.Sprintf("Broker: %s/%s | %s", c.ID, cmp.Or(c.Username, "(null)"), command))
		},
	}.Handler())
}

// plugins returns the built-in features that are plugins in Mosquitto, for $CONTROL/broker.
func (s *Server) plugins() []control.Plugin {
	if slices.ContainsFunc(slices.Collect(maps.Values(s.access.Dynamic())),
		func(d *dynsec.Security) bool { return d != nil }) {
		return []control.Plugin{
			{Name: "dynamic-security", Version: s.Version, Endpoints: []string{dynsec.Topic}},
		}
	}
	return nil
}

// bansOf converts the bans of a server for its HTTP API.
type bansOf struct{ *Server }

func (b bansOf) Bans() (all []httpapi.Ban) {
	for _, ban := range b.Server.Bans() {
		all = append(all, httpapi.Ban{
			Address: ban.Address, User: ban.User, Since: ban.Since, Until: ban.Until,
			Attempts: ban.Attempts,
		})
	}
	return all
}
