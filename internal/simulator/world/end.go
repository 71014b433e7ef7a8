package world

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

const (
	// settlePatience is how long work may take after the last fault. It outlasts the longest
	// backoff of a flow.
	settlePatience = 150 * time.Second
	// quietTime is how long nothing must arrive before the end.
	quietTime = 4 * time.Second
	// maxWindowDelay is how much later a window may close after its clock was set back. After a
	// larger jump it closes at once.
	maxWindowDelay = time.Minute
)

// settle lets all clients with a session return, and waits until all work has finished.
func (w *world) settle() {
	for _, planned := range w.plan.Clients {
		c := w.client(planned.ID)
		c.with(func() {
			c.closeAbandoned()
			if c.isConnected() {
				c.conn.ping() // It finds out whether its node has lost its power.
			} else if !c.online && c.Persistent && !c.Glances {
				c.connect(nil)
			}
		})
	}
	w.sleepUntil(w.calmFrom())
	w.checkWorkers()
	w.addSweepers()
	if w.plan.Setup.RollCall {
		w.callRoll()
	}
	var open history.Complaint
	err := poll(2*time.Second, settlePatience, func() error {
		open = w.unfinished()
		if open.Text != "" {
			return errors.New(open.Text)
		}
		return nil
	})
	if err != nil {
		open.Rule = history.Unfinished
		w.complain(open)
	}
	if err := poll(5*time.Second, settlePatience, w.checkHealth); err != nil {
		subject, _, _ := strings.Cut(err.Error(), ":")
		w.complain(history.Complaint{
			Rule: history.RedAfterHeal, Subject: subject,
			Text: err.Error(),
		})
	}
	now := w.now()
	w.record(func(h *history.History) { h.Settled = now })
}

// calmFrom returns when all timers have run out that the steps may have started.
func (w *world) calmFrom() time.Duration {
	now := w.now()
	end := now + quietTime
	w.record(func(h *history.History) {
		for _, d := range h.Disturbances {
			end = max(end, d.To+history.Recovery+quietTime)
		}
	})
	for _, s := range w.plan.Steps {
		end = max(end, time.Duration(s.At)+time.Duration(s.Delay)*time.Second+quietTime)
	}
	setsClock := slices.ContainsFunc(w.plan.Steps,
		func(s plan.Step) bool { return s.Do == plan.SetClock })
	for _, o := range w.plan.Objects {
		if o.Mode == plan.Window || o.Mode == plan.Silence {
			end = max(end, now+plan.SilencePeriod+2*quietTime)
		}
		if o.Mode == plan.Window && setsClock {
			end = max(end, now+maxWindowDelay+plan.WindowLength+quietTime)
		}
	}
	return end
}

// callRoll publishes on each ordinary topic of each site, at one node after the other. So it shows
// whether a fault has left a subscription, a route, a feature or a takeover broken.
func (w *world) callRoll() {
	var callers []*client
	for _, n := range w.nodes {
		if n.isEnlisted() {
			c := w.addClient(&plan.Client{
				ID: fmt.Sprint("caller", n.index), Site: n.site, Version: 5, KeepAlive: 60,
			})
			c.do(plan.Step{Do: plan.Connect, Node: n.index})
			callers = append(callers, c)
		}
	}
	time.Sleep(time.Second)
	for i, topic := range plan.OrdinaryTopics() {
		for site := range w.plan.Setup.Sites {
			here := slices.DeleteFunc(slices.Clone(callers),
				func(c *client) bool { return c.Site != site })
			here[i%len(here)].do(plan.Step{Do: plan.Publish, Topic: topic, QoS: 2, Value: i % 3})
		}
		time.Sleep(50 * time.Millisecond)
	}
	w.takeOverSome()
	time.Sleep(plan.WindowLength + quietTime) // The flows with state send their results.
}

// takeOverSome makes each fourth client connect again, and leave its old socket open.
func (w *world) takeOverSome() {
	for i := 0; i < len(w.plan.Clients); i += 4 {
		c := w.client(w.plan.Clients[i].ID)
		c.with(func() {
			if c.isConnected() {
				c.leave(history.Abandoned)
				c.connect(nil)
			}
		})
	}
}

// addSweepers gives each queue a worker that takes all that is left.
func (w *world) addSweepers() {
	for _, planned := range w.plan.Objects {
		o := w.objects[planned.Name]
		if o.Kind == plan.Queue && o.isWanted() {
			w.addVisitor("sweeper-"+o.Name, w.members(o.Site)[0], o.Space, "$queue/"+o.Name, 1)
		}
	}
}

// addVisitor connects a client that is not in the plan.
func (w *world) addVisitor(id string, n *node, space plan.Space, filter string, qos byte) {
	c := w.addClient(&plan.Client{ID: id, Site: n.site, Space: space, Version: 5, KeepAlive: 60})
	c.do(plan.Step{Do: plan.Subscribe, Topic: filter, QoS: qos})
	c.do(plan.Step{Do: plan.Connect, Node: n.index})
}

// eachClient calls a function for each client under its lock, in the order of the history.
func (w *world) eachClient(fn func(*client)) {
	for _, recorded := range w.history.Clients {
		c := w.client(recorded.ID)
		c.with(func() { fn(c) })
	}
}

// backlogs are the metrics that are 0 when all work has finished.
var backlogs = []string{
	"unio_bridge_queue_messages", "unio_flow_queue_messages", "unio_work_queue_messages",
	"unio_delayed_messages", "unio_inflight_messages", "unio_subscriptions_pending",
}

// isFromCrashingClient reports whether the publisher of a message may be in a crash loop. It then
// sends the message again at each start, because it never reads the acknowledgement.
func (w *world) isFromCrashingClient(d *history.Delivery) bool {
	id, _, _ := strings.Cut(d.ID, ".")
	publisher := w.client(id)
	return publisher != nil && publisher.Crashes && publisher.Persistent
}

// repeatsDelayedMessages reports whether a client in a crash loop has a delayed message that it
// sends again at each start. Some copies of that always wait.
func (w *world) repeatsDelayedMessages() (repeats bool) {
	isDelayed := func(f *flight) bool { return f.message.Delay > 0 && f.message.QoS == 1 }
	w.eachClient(func(c *client) {
		repeats = repeats || c.Crashes && c.Persistent && slices.ContainsFunc(c.inFlight, isDelayed)
	})
	return repeats
}

// unfinished describes some work that is under way. The text is empty if there is none.
func (w *world) unfinished() (open history.Complaint) {
	now := w.now()
	w.eachClient(func(c *client) {
		what, since := c.waiting()
		switch {
		case c.Crashes: // A poisoned message in its session keeps it from ever finishing.
			return
		case c.online && !c.isConnected():
			open.Subject, open.Text = "connect", c.ID+" cannot connect"
		case since < now-time.Second:
			open.Subject, open.Text = "request",
				fmt.Sprintf("%s waits for the answer to %s", c.ID, what)
		case c.lastDelivery.At > now-quietTime && !w.isFromCrashingClient(&c.lastDelivery):
			last := c.lastDelivery
			open.Subject, open.Text = "deliveries", fmt.Sprintf(
				"%s still gets messages, such as %.80q on %s", c.ID, last.Payload, last.Topic)
		default:
			return
		}
		open.Client = c.Client
	})
	for _, n := range w.nodes {
		if open.Text != "" || !n.isEnlisted() {
			continue
		}
		metrics, err := n.metrics()
		if w.repeatsDelayedMessages() {
			delete(metrics, "unio_delayed_messages")
		}
		i := slices.IndexFunc(backlogs, func(name string) bool { return metrics[name] > 0 })
		if i >= 0 {
			open.Subject, open.Node = backlogs[i], n.index
			open.Text = fmt.Sprintf("%s of %v stays at %v", backlogs[i], n, metrics[backlogs[i]])
		} else if err != nil {
			open.Subject, open.Text, open.Node = "metrics", err.Error(), n.index
		}
	}
	return open
}

// lastingKinds are the kinds of problems that say what is broken now. The others also report what
// has happened to clients, such as dropped messages.
var lastingKinds = []string{"store", "machine", "broker", "bridge", "flow", "stream", "queue"}

// checkHealth returns an error that begins with the kind of a problem, unless all nodes are well.
func (w *world) checkHealth() error {
	for _, n := range w.nodes {
		if !n.isEnlisted() {
			continue
		}
		if _, _, err := n.api.fetch("GET /readyz", nil, requestTimeout); err != nil {
			return fmt.Errorf("readiness: %v: %w", n, err)
		}
		problems, err := n.api.problems()
		if err != nil {
			return fmt.Errorf("status: %v: %w", n, err)
		}
		namesClock := false
		for _, p := range problems {
			if p.IsAboutClocks() {
				namesClock = true
			} else if p.Severity == "error" && slices.Contains(lastingKinds, p.Kind) {
				return fmt.Errorf("%s: %v: %s", p.Kind, n, p.Text)
			}
		}
		if differ := w.clocksDiffer(n.site); namesClock != differ {
			return fmt.Errorf("clock: %v: clocks differ: %t, and its status says so: %t", n, differ,
				namesClock)
		}
	}
	return nil
}

// clocksDiffer reports whether two nodes of a site have different clocks.
func (w *world) clocksDiffer(site int) bool {
	offsets := make(map[time.Duration]bool)
	for _, n := range w.nodes {
		if n.site == site && n.isEnlisted() {
			n.with(func() { offsets[n.clockOffset] = true })
		}
	}
	return len(offsets) > 1
}

// tearDown stops everything, and complains of the goroutines that are left.
func (w *world) tearDown(goroutines int) {
	for _, n := range w.nodes {
		n.saveCounters()
	}
	w.eachClient(func(c *client) {
		c.goOffline(history.Disconnected)
		c.closeAbandoned()
	})
	var stopping sync.WaitGroup
	for _, n := range w.nodes {
		stopping.Go(n.terminate)
	}
	stopping.Wait()
	_ = w.webhook.server.Close()
	// A store that has failed keeps its database open on purpose.
	if slices.ContainsFunc(w.nodes, func(n *node) (failed bool) {
		n.with(func() { failed = n.onFailure != nil })
		return failed
	}) {
		return
	}
	err := poll(5*time.Second, 2*stopPatience, func() error {
		if left := runtime.NumGoroutine() - goroutines; left > 0 {
			return fmt.Errorf("%d goroutines are left after the shutdown", left)
		}
		return nil
	})
	if err != nil {
		stacks := make([]byte, 8<<10)
		stacks = stacks[:runtime.Stack(stacks, true)]
		w.complain(history.Complaint{
			Rule: history.Unfinished, Subject: "goroutines",
			Text: fmt.Sprintf("%v:\n%s", err, stacks),
		})
	}
}
