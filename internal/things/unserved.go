package things

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"
	"golang.org/x/time/rate"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// unservedLogInterval is the shortest time between two log lines about one service.
	unservedLogInterval = time.Minute
	// subscriberTimeout bounds the search for a subscriber in a cluster.
	subscriberTimeout = 2 * time.Second
	// subscriberMemory is how long a subscriber that was found is taken for granted.
	subscriberMemory = 10 * time.Second
	// maxRemembered is the number of such subscribers that are remembered.
	maxRemembered = 1024
)

// unserved counts, logs and rejects the requests on AWS's topics that Unio does not serve. It lets
// each message pass. So the guard still refuses those on reserved topics, and the others still
// reach their subscribers.
type unserved struct {
	// log is the broker's log.
	log *slog.Logger
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// shards bounds the concurrent requests of each tenant.
	shards *shard.Service
	// subscribedRequest asks each node whether it has a subscription that matches a topic.
	subscribedRequest *fanout.Request[string, bool]
	// count is the number of requests so far.
	count atomic.Int64

	// mu guards the following fields.
	mu sync.Mutex
	// logLimits limits the log lines about each service.
	logLimits map[string]*rate.Sometimes
	// subscribedAt says when a subscriber was last found, by tenant and service.
	subscribedAt map[[2]string]time.Time
}

func newUnserved(o Options, s *shard.Service) *unserved {
	return &unserved{
		log: o.Log, broker: o.Broker, shards: s,
		logLimits:    make(map[string]*rate.Sometimes),
		subscribedAt: make(map[[2]string]time.Time),
		subscribedRequest: fanout.AddInternal(o.Nodes, "things-subscribed",
			func(_ context.Context, topic string) (bool, error) {
				return len(o.Broker.MatchingFilters(topic)) > 0, nil
			}),
	}
}

// MayBlock implements broker.Blocking.
func (*unserved) MayBlock() bool { return true }

// Concerns implements broker.Selective.
func (*unserved) Concerns(topic []byte) bool {
	if topic[0] != '$' {
		return false
	}
	_, topic = broker.SplitTenant(topic)
	if !bytes.HasPrefix(topic, []byte("$aws/")) || bytes.HasPrefix(topic, []byte("$aws/rules/")) {
		return false
	}
	return findUnserved(string(topic)) != nil
}

// Intercept implements broker.Interceptor.
func (u *unserved) Intercept(from broker.Source, p *mqtt.Publish) error {
	ctx, mayWait := from.MayWait()
	if !mayWait || from.Client == nil || from.Client.Version == 0 ||
		from.Origin != store.OriginClient {
		return nil
	}
	tenant, topic := broker.SplitTenant(string(p.Topic))
	request := findUnserved(topic)
	call := iot.Call{Context: ctx, Tenant: tenant}
	if request.isOrdinary && u.maybeSubscribed(call, request.service, string(p.Topic)) {
		// An application serves it in place of AWS.
		return nil
	}
	u.count.Add(1)
	u.logLimitOf(request.service).Do(func() {
		u.log.Warn("things: a client has sent a request that Unio does not serve; further ones "+
			"are only counted for a minute", slog.String("service", request.service),
			slog.String("client", from.Client.ID), slog.String("tenant", tenant),
			slog.String("topic", clip.End(topic, 256)))
	})
	if request.rejectedTopic != "" {
		marshal := plainjson.Marshal
		if strings.HasSuffix(topic, "/cbor") {
			marshal = cbor.Marshal
		}
		// Encoding cannot fail, because the response has only strings and numbers.
		payload, _ := marshal(request.rejection(topic, p.Payload))
		// If the response is dropped, the broker counts that.
		u.broker.Answer(from.Client, broker.TenantPrefix(tenant)+request.rejectedTopic, payload)
	}
	return nil
}

// logLimitOf returns what limits the log lines about a service.
func (u *unserved) logLimitOf(service string) *rate.Sometimes {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.logLimits[service] == nil {
		u.logLimits[service] = &rate.Sometimes{Interval: unservedLogInterval}
	}
	return u.logLimits[service]
}

// maybeSubscribed returns false only if it is certain that no node has a subscription for a topic.
// The topic has the tenant's prefix. After it has returned true, it does so for some time for all
// topics of the service, so that messages to an application stay fast.
func (u *unserved) maybeSubscribed(c iot.Call, service, topic string) bool {
	key := [2]string{c.Tenant, service}
	u.mu.Lock()
	foundAt := u.subscribedAt[key]
	u.mu.Unlock()
	if time.Since(foundAt) < subscriberMemory {
		return true
	}
	if !u.askNodes(c, topic) {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.subscribedAt) >= maxRemembered {
		clear(u.subscribedAt)
	}
	u.subscribedAt[key] = time.Now()
	return true
}

// askNodes reports whether a node has a subscription for a topic, or does not respond.
func (u *unserved) askNodes(c iot.Call, topic string) bool {
	ctx, cancel := context.WithTimeout(c, subscriberTimeout)
	defer cancel()
	end, err := u.shards.BeginRequest(iot.Call{Context: ctx, Tenant: c.Tenant})
	if err != nil {
		return true
	}
	defer end()
	answers, err := u.subscribedRequest.Send(ctx, topic, "")
	return err != nil || len(answers.Missing) > 0 ||
		slices.ContainsFunc(answers.All, func(a fanout.Answer[bool]) bool { return a.Value })
}
