package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store/wire"
	"github.com/uniomq/unio/topic"
)

// CheckSites returns an error unless there is one site, or one with a single broker beside it.
func CheckSites(sites []int) error {
	const mostNodes = 9
	if len(sites) == 0 || sites[0] < 1 || sites[0] > mostNodes || len(sites) > 1 &&
		!slices.Equal(sites[1:], []int{1}) {
		return fmt.Errorf("expected from 1 to %d nodes, and perhaps one more broker, such as 3 or 3,1",
			mostNodes)
	}
	return nil
}

// validate refuses what the world cannot play, and what the checks would blame on a server.
func (p *Plan) validate() error {
	if err := p.Setup.validate(); err != nil {
		return fmt.Errorf("setup.%w", err)
	}
	if p.Length < 0 {
		return errors.New("length: expected no negative time")
	}
	clients := make(map[string]*Client)
	for i := range p.Clients {
		c := &p.Clients[i]
		if c.ID == "" || clients[c.ID] != nil {
			return fmt.Errorf("client %q: expected an id of its own", c.ID)
		}
		if err := p.Setup.validateClient(c); err != nil {
			return fmt.Errorf("client %q: %w", c.ID, err)
		}
		clients[c.ID] = c
	}
	for i := range p.Objects {
		o := &p.Objects[i]
		if o.Name == "" || p.Object(o.Name) != o {
			return fmt.Errorf("object %q: expected a name of its own", o.Name)
		}
		if err := p.Setup.validateObject(o); err != nil {
			return fmt.Errorf("object %q: %w", o.Name, err)
		}
	}
	for i, s := range p.Steps {
		if err := p.validateStep(&s, clients[s.Client]); err != nil {
			return fmt.Errorf("step %d, %s: %w", i+1, line(s), err)
		}
	}
	return p.validateLogins()
}

// validate returns an error that begins with the name of a field.
func (s *Setup) validate() error {
	if err := CheckSites(s.Sites); err != nil {
		return fmt.Errorf("sites: %w", err)
	}
	switch {
	case min(s.Latency, s.SyncTime, s.WebhookTime, s.Preemption) < 0:
		return errors.New("latency, sync_time, webhook_time, preemption: expected no negative time")
	case min(s.MaxQueued, s.MaxInflight, s.Floor, s.QueueMemory) < 0:
		return errors.New("max_queued, max_inflight, floor, queue_memory: expected no " +
			"negative number")
	case s.MaxQueued > 0 && s.Floor > 0:
		return errors.New("floor: expected none beside max_queued")
	case s.Level != 0 && !clusterlevel.Serves(s.Level) || wire.CheckLevel(s.Level) != nil:
		return fmt.Errorf("level: expected one from %d to %d", clusterlevel.Oldest, wire.Newest())
	case len(s.Bridge) > 0 && len(s.Sites) < 2:
		return errors.New("bridge: expected two sites")
	case s.BridgeDefaults && (!s.BridgeV5 ||
		slices.ContainsFunc(s.Bridge, func(l BridgeLine) bool { return l.QoS != 1 })):
		return errors.New("bridge_defaults: expected bridge_v5, and QoS 1 on each line")
	}
	for _, l := range s.Bridge {
		hasDirection := slices.Contains([]string{"out", "in", "both"}, l.Direction)
		if !hasDirection || l.QoS > 2 || topic.ValidFilter(l.Pattern) != nil {
			return fmt.Errorf("bridge: %s: expected a filter, out, in or both, and a QoS up to 2",
				line(l))
		}
	}
	return nil
}

func (s *Setup) validatePlace(site int, space Space) error {
	switch {
	case site < 0 || site >= len(s.Sites):
		return fmt.Errorf("expected a site from 0 to %d", len(s.Sites)-1)
	case !slices.Contains(Spaces, space):
		return fmt.Errorf("expected one of the spaces %q", Spaces)
	case space.IsTenant() && !s.Tenants:
		return errors.New("expected setup.tenants for the space of a tenant")
	}
	return nil
}

func (s *Setup) validateClient(c *Client) error {
	needsV5 := c.Expiry > 0 || c.WillDelay > 0 || c.ReceiveMaximum > 0 ||
		c.Labels || c.Aliases || c.Rejects || c.Bookmarks
	switch {
	case c.Version < 3 || c.Version > 5:
		return errors.New("expected version 3, 4 or 5")
	case min(c.Expiry, c.KeepAlive, c.WillDelay, c.ReceiveMaximum) < 0 || c.AckDelay < 0:
		return errors.New("expected no negative number or time")
	case c.StatusQoS > 2:
		return errors.New("expected a status_qos up to 2")
	case needsV5 && c.Version < 5:
		return errors.New("expected version 5 for what only MQTT 5.0 has")
	case c.Version == 5 && c.Persistent != (c.Expiry > 0):
		return errors.New("expected an expiry exactly if the client is persistent")
	}
	return s.validatePlace(c.Site, c.Space)
}

func (s *Setup) validateObject(o *Object) error {
	kinds := []Kind{Stream, Queue, Flow}
	switch {
	case !slices.Contains(kinds, o.Kind):
		return fmt.Errorf("expected one of the kinds %q", kinds)
	case o.Kind == Flow && !slices.Contains(modes, o.Mode):
		return fmt.Errorf("expected one of the modes %q", modes)
	case o.Kind != Flow && o.Mode != "":
		return errors.New("expected a mode only for a flow")
	}
	if err := topic.ValidFilter(o.Filter); err != nil {
		return fmt.Errorf("expected a topic filter: %w", err)
	}
	return s.validatePlace(o.Site, o.Space)
}

// validateStep gets the client that the step names, or nil.
func (p *Plan) validateStep(s *Step, c *Client) error {
	ofClient := slices.Contains(clientActions, s.Do)
	ofObject := s.Do == Create || s.Do == Edit || s.Do == Delete
	lastNode := p.Setup.Nodes() - 1
	if p.Setup.IsCluster(0) {
		lastNode++ // It is the one that may join.
	}
	switch {
	case !slices.Contains(allActions(), s.Do):
		return fmt.Errorf("there is no such action: expected one of %s", allActions())
	case ofClient && c == nil, !ofClient && s.Client != "":
		return errors.New("expected one of the plan's clients for a client's action, and else none")
	case ofObject && p.Object(s.Object) == nil:
		return errors.New("expected the name of one of the plan's objects")
	case min(s.Node, s.Peer) < 0 || max(s.Node, s.Peer) > lastNode:
		return fmt.Errorf("expected nodes from 0 to %d", lastNode)
	case min(s.At, s.For) < 0 || min(s.Repeat, s.Delay, s.Expiry, s.Padding) < 0:
		return errors.New("expected no negative number or time")
	case s.Do == LittleRoom && s.Value < 0:
		return errors.New("expected no negative room")
	case s.Do == Dissolve && !p.Setup.IsCluster(p.Setup.SiteOf(s.Node)):
		return errors.New("expected the node of a cluster")
	case ofClient:
		return p.Setup.validatePacket(s, c)
	}
	return nil
}

func (s *Setup) validatePacket(step *Step, c *Client) error {
	needsV5 := step.Expiry > 0 || step.Offset != "" || step.NoLocal || step.RetainHandling > 0
	switch {
	case step.QoS > 2 || step.RetainHandling > 2:
		return errors.New("expected a qos and a retain_handling up to 2")
	case needsV5 && c.Version < 5:
		return errors.New("expected a client of version 5 for what only MQTT 5.0 has")
	case step.Delay > 0 && !s.Delayed:
		return errors.New("expected setup.delayed for a delay")
	case step.Do == Publish || step.Do == Clear:
		if err := topic.ValidName(step.Topic); err != nil {
			return fmt.Errorf("expected a topic name: %w", err)
		}
	case step.Do == Subscribe || step.Do == Unsubscribe:
		return validateSubscription(step.Topic)
	}
	return nil
}

// leastLevels says how many levels a filter needs that begins with one of the broker's prefixes.
var leastLevels = map[string]int{"$share": 3, "$history": 3, "$s": 3, "$stream": 2, "$queue": 2}

func validateSubscription(filter string) error {
	if err := topic.ValidFilter(filter); err != nil {
		return fmt.Errorf("expected a topic filter: %w", err)
	}
	levels := strings.Split(filter, "/")
	least := leastLevels[levels[0]]
	if len(levels) < least {
		return fmt.Errorf("expected at least %d levels in a filter that begins with %s",
			least, levels[0])
	}
	return nil
}
