package check

import (
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// stage builds a history. All its times are seconds.
type stage struct{ *history.History }

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

func newStage() stage {
	return stage{&history.History{
		Plan: &plan.Plan{Setup: plan.Setup{Sites: []int{1}}}, Settled: 10 * time.Minute,
		Sites: []*history.Site{{Counters: map[string]float64{}}, {Counters: map[string]float64{}}},
	}}
}

func (s stage) cluster() { s.Plan.Setup.Sites = []int{3} }

// bridge adds a second broker, to which the messages of a/# cross.
func (s stage) bridge() {
	s.Plan.Setup.Sites = []int{1, 1}
	s.Plan.Setup.Bridge = []plan.BridgeLine{{Pattern: "a/#", Direction: "out", QoS: 2}}
}

// join adds a client, which is connected from the beginning. Its version is 5 by default.
func (s stage) join(planned plan.Client) *history.Connection {
	planned.ID, planned.KeepAlive = fmt.Sprint("c", len(s.Clients)), 60
	if planned.Version == 0 {
		planned.Version = 5
	}
	c := &history.Client{Client: &planned}
	s.Clients = append(s.Clients, c)
	return connectAt(c, 0)
}

var (
	plain      = plan.Client{}
	persistent = plan.Client{Persistent: true, Expiry: 3600}
)

// connectAt adds an accepted connection, which resumes the session if there is one.
func connectAt(c *history.Client, at float64) *history.Connection {
	conn := &history.Connection{
		Client: c, CleanStart: !c.Persistent, Persistent: c.Persistent, Sent: seconds(at),
		Answered: seconds(at), SessionPresent: c.Persistent && len(c.Connections) > 0, Left: never,
		Ended: never,
	}
	c.Connections = append(c.Connections, conn)
	return conn
}

func leave(conn *history.Connection, at float64, how history.Ending) {
	conn.Left, conn.Ended, conn.Ending = seconds(at), seconds(at), how
}

// reconnect closes a connection, and returns the next one of its client.
func reconnect(conn *history.Connection, left, back float64) *history.Connection {
	leave(conn, left, history.Closed)
	return connectAt(conn.Client, back)
}

func subscribe(conn *history.Connection, filter string, qos byte) *history.Connection {
	conn.Requests = append(conn.Requests,
		&history.Request{Filter: filter, QoS: qos, Sent: conn.Sent, Answered: conn.Sent})
	return conn
}

// publish adds a message on a/1, which is acknowledged at once unless it has QoS 0.
func publish(conn *history.Connection, qos byte, at float64) *history.Message {
	c := conn.Client
	m := &history.Message{
		Connection: conn, Number: len(c.Messages) + 1, Topic: "a/1", QoS: qos, Payload: "{}",
		Sent: seconds(at), LastSent: seconds(at), Sends: 1, Answered: never,
	}
	m.ID = fmt.Sprint(c.ID, ".", m.Number)
	if qos > 0 {
		m.Answered = m.Sent + time.Millisecond
	}
	c.Messages = append(c.Messages, m)
	return m
}

// copyOf returns a message as a stream, the dead letters or the webhook have it.
func copyOf(m *history.Message, at float64) *history.Delivery {
	return &history.Delivery{
		ID: m.ID, Topic: m.Topic, Payload: m.Payload, Lifetime: never, At: seconds(at),
		Acked: seconds(at),
	}
}

func receive(conn *history.Connection, m *history.Message, qos byte, at float64) *history.Delivery {
	d := copyOf(m, at)
	d.Connection, d.QoS = conn, qos
	conn.Deliveries = append(conn.Deliveries, d)
	return d
}

func (s stage) fault(do plan.Action, node int, from, to float64) *history.Disturbance {
	d := &history.Disturbance{
		Step: plan.Step{Do: do, Node: node}, Sites: []int{0},
		Period: history.Period{From: seconds(from), To: seconds(to)},
	}
	s.Disturbances = append(s.Disturbances, d)
	return d
}

// create adds an object that has always existed. Its filter is a/# by default.
func (s stage) create(planned plan.Object) *history.Object {
	planned.Name = fmt.Sprint("o", len(s.Objects))
	if planned.Filter == "" {
		planned.Filter = "a/#"
	}
	o := &history.Object{Object: &planned, Requested: -never, Created: -never, Deleted: never}
	s.Objects = append(s.Objects, o)
	return o
}

func (s stage) complain(c history.Complaint, at float64) {
	c.At = seconds(at)
	s.Complaints = append(s.Complaints, c)
}
