package unio

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
)

// newFlows makes the part with the flows.
func (s *Server) newFlows() *flow.Flows {
	return flow.New(flow.Options{
		Log: s.log, Broker: s.broker, Reasons: s.reasons, Shared: s.cluster.Files,
		Cluster: s.cluster, Client: s.clientOf, Authorizer: s.access.Judge(),
		Alone: s.alone, Changed: s.engine.Refresh,
	})
}

// clientOf returns a client of a user, and its mount point. Without a user it is anonymous. It has
// logged in at the first listener that may accept it, or else at the first one.
func (s *Server) clientOf(id, user string) (_ *broker.Client, mountPoint string) {
	all := s.inForce.Load().Listeners
	for i := range all {
		c := s.clientAt(&all[i], id, user)
		d, _ := s.access.Authenticator.Foresee(c)
		connect := broker.Access{Client: c, Action: broker.ActionConnect}
		if (d == nil || d.Allowed) && s.access.Authorizer.Authorize(connect) {
			return c, all[i].MountPoint
		}
	}
	return s.clientAt(&all[0], id, user), all[0].MountPoint
}

func (s *Server) clientAt(l *config.Listener, id, user string) *broker.Client {
	c := &broker.Client{
		ID: id, Username: user, HasUsername: user != "", LoggedIn: user != "", Listener: l.Name(),
	}
	if d := s.access.Dynamic()[c.Listener]; d != nil {
		c.Attributes = d.Attributes(user)
	}
	return c
}
