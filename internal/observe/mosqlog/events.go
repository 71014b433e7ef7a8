package mosqlog

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

// An Observer logs the events of the engine.
type Observer struct {
	log      *slog.Logger
	find     *reason.Finder
	messages atomic.Bool // connection_messages
	flood    flood       // limits the lines about refused connections
	denials  denials
	drops    denials // bounds the lines about full queues
	// limits bounds the lines about subscriptions that were refused because of a limit.
	limits denials
	why    func(broker.Access) *reason.Reason // see TellDenials
	// wills maps a *broker.Client to the lines about the will in its CONNECT, until the client is
	// accepted or refused.
	wills sync.Map
}

// NewObserver returns an Observer that logs to log. find finds the reasons for what it logs, and
// connectionMessages is the option connection_messages.
func NewObserver(log *slog.Logger, find *reason.Finder, connectionMessages bool) *Observer {
	o := &Observer{
		log: log, find: find, denials: newDenials(time.Minute), limits: newDenials(time.Minute),
		drops: newDenials(dropPeriod),
	}
	o.messages.Store(connectionMessages)
	return o
}

// SetConnectionMessages replaces the option connection_messages.
func (o *Observer) SetConnectionMessages(on bool) { o.messages.Store(on) }

// Events returns the functions that the engine calls. There are many packets, so the functions for
// packets are set only if packets is true or the log takes debug messages. Otherwise packets cause
// no cost.
func (o *Observer) Events(packets bool) broker.Events {
	e := broker.Events{
		Opened: o.opened, Connected: o.connected, Refused: o.refused, Disconnected: o.disconnected,
		Subscribed: o.subscribed, Unsubscribed: o.unsubscribed, Limited: o.limited,
		Dropped: o.dropped, Panicked: o.panicked, ClockSet: o.clockSet, Throttled: o.throttled,
	}
	if o.why != nil {
		e.Denied = o.denied
	}
	if packets || o.takes(LevelDebug) {
		e.Received, e.Sent = o.received, o.sent
	}
	return e
}

func (o *Observer) clockSet(by time.Duration) {
	way := "forward"
	if by < 0 {
		way = "back"
	}
	o.printf(slog.LevelWarn, "The clock was set %s by %v. Sessions and messages keep the time "+
		"that they had left.", way, by.Abs().Round(time.Second))
}

func (o *Observer) takes(level slog.Level) bool {
	return o.log.Enabled(context.Background(), level)
}

func (o *Observer) printf(level slog.Level, format string, args ...any) {
	o.log.Log(context.Background(), level, fmt.Sprintf(format, args...))
}

// logsConnections reports whether connections are logged.
func (o *Observer) logsConnections() bool { return o.messages.Load() && o.takes(LevelNotice) }

func (o *Observer) opened(remote, local net.Addr) {
	if !o.logsConnections() {
		return
	}
	var line string
	if addr, ok := local.(*net.TCPAddr); ok {
		line = "New connection from " + peer(remote) + " on port " + strconv.Itoa(addr.Port) + "."
	} else {
		line = fmt.Sprintf("New connection on %s.", local)
	}
	o.event(LevelNotice, &broker.Client{RemoteAddr: remote}, &reason.Reason{Event: reason.Opened},
		"", line)
}

func (o *Observer) connected(c *broker.Client) {
	if o.logsConnections() {
		o.newClient(c)
	}
	o.will(c)
	if t := c.Transport; t != nil && t.Cipher != "" && o.logsConnections() {
		line := fmt.Sprintf("Client %s negotiated %s cipher %s",
			nameBeforeAddress(c), strings.Replace(t.TLS, " ", "v", 1), t.Cipher)
		o.log.LogAttrs(context.Background(), LevelNotice, line, Tenant(c.TenantName()))
	}
}

func (o *Observer) newClient(c *broker.Client) {
	user := ""
	if c.HasUsername {
		user = ", u'" + c.Username + "'"
	}
	if c.Tenant != nil {
		user = ", u'" + c.Username + "@" + c.Tenant.Name + "'"
	}
	kind := "client"
	if c.Bridge {
		kind = "bridge"
	}
	o.event(LevelNotice, c, &reason.Reason{Event: reason.Connected}, "", fmt.Sprintf(
		"New %s connected from %s as %s (p%d, c%d, k%d%s).",
		kind, peer(c.RemoteAddr), c.ID, c.Version, bit(c.CleanStart), c.KeepAlive, user))
}

// peer returns an address and a port in Mosquitto's format, where IPv6 addresses have no brackets.
func peer(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return host(&broker.Client{RemoteAddr: a}) + ":" + strconv.Itoa(tcp.Port)
	}
	return fmt.Sprint(a)
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// refused logs the end of a connection that was refused. A flood of such connections is possible,
// so each second has at most refusedLines lines. The others are counted, and the first line of a
// later second reports their number.
func (o *Observer) refused(c *broker.Client, cause error) {
	ok, left := o.flood.enter(time.Now())
	if left > 0 && o.logsConnections() {
		o.printf(LevelNotice, "%d more connections were refused that are not listed.", left)
	}
	if ok {
		o.ended(c, cause, o.find.OfRefusal)
	} else {
		o.wills.Delete(c)
	}
}

// flood limits the lines in each second to refusedLines.
type flood struct {
	mu     sync.Mutex
	second int64
	n      int
}

const refusedLines = 200

// enter reports whether one more line may be written. left is the number of lines of an earlier
// second that were not written.
func (f *flood) enter(now time.Time) (ok bool, left int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := now.Unix(); s != f.second {
		left = max(f.n-refusedLines, 0)
		f.second, f.n = s, 0
	}
	f.n++
	return f.n <= refusedLines, left
}

func (o *Observer) disconnected(c *broker.Client, cause error) {
	o.ended(c, cause, o.find.OfEnd)
}

// name returns the name of a client in a log line.
func name(c *broker.Client) string {
	if c == nil || c.ID == "" {
		return "<unknown>"
	}
	if c.Tenant != nil {
		return c.ID + "@" + c.Tenant.Name
	}
	return c.ID
}

// host returns the address of a client without its port.
func host(c *broker.Client) string {
	if c == nil || c.RemoteAddr == nil {
		return "<unknown>"
	}
	if addr, ok := c.RemoteAddr.(*net.TCPAddr); ok {
		return addr.IP.String()
	}
	return c.RemoteAddr.String()
}

func (o *Observer) subscribed(c *broker.Client, filter string, qos byte) {
	if o.takes(LevelSubscribe) {
		o.event(LevelSubscribe, c, &reason.Reason{Event: reason.Subscribed}, filter,
			fmt.Sprintf("%s %d %s", c.ID, qos, filter))
	}
}

func (o *Observer) unsubscribed(c *broker.Client, filter string) {
	if o.takes(LevelUnsubscribe) {
		o.event(LevelUnsubscribe, c, &reason.Reason{Event: reason.Unsubscribed}, filter,
			c.ID+" "+filter)
	}
}

// limited logs a subscription that was refused because of a limit. It does so at most once a minute
// for each client and limit.
func (o *Observer) limited(c *broker.Client, filter string, cause error) {
	what := denial{tenant: c.TenantName(), client: c.ID, topic: cause.Error()}
	if ok, _ := o.limits.enter(time.Now(), what); ok {
		o.event(LevelWarning, c, o.find.OfLimit(cause), filter,
			fmt.Sprintf("Denied subscribe of client %s to '%s': %v.", name(c), filter, cause))
	}
}

func (o *Observer) throttled(c *broker.Client, a broker.Action, cause error) {
	what := denial{tenant: c.TenantName(), client: c.ID, topic: cause.Error()}
	if ok, _ := o.limits.enter(time.Now(), what); ok {
		r := o.find.OfThrottling(a, cause)
		o.event(LevelNotice, c, r, "", fmt.Sprintf("Client %s is limited: %s.", name(c), r.Text))
	}
}

// dropPeriod is the time between two notices about the full queue of a client. It is long because
// the queue of an abandoned session stays full.
const dropPeriod = 10 * time.Minute

func (o *Observer) dropped(clientID string, cause broker.DropCause, topic string) {
	log := func(level slog.Level, line string) {
		tenant, why := o.find.Dropped(clientID, cause, topic)
		o.event(level, &broker.Client{ID: clientID, Tenant: tenant}, why, topic, line)
	}
	if cause == broker.DropQueueFull && o.takes(LevelNotice) {
		who, tenant := clientID, o.find.TenantOfDrop(clientID, topic)
		if tenant != "" {
			who += "@" + tenant
		}
		if ok, _ := o.drops.enter(time.Now(), denial{tenant: tenant, client: who}); ok {
			log(LevelNotice, "Outgoing messages are being dropped for client "+who+".")
		}
	}
	if o.takes(LevelDebug) {
		log(LevelDebug, fmt.Sprintf("Dropped message for %s ('%s'): %s", clientID, topic, cause))
	}
}

func (o *Observer) panicked(c *broker.Client, value any, packet, stack []byte) {
	o.log.LogAttrs(context.Background(), LevelError,
		"Internal fault; only this connection was closed.", field("event", string(reason.Fault)),
		slog.String("client", name(c)), slog.Any("fault", value),
		slog.String("packet", dump(packet)), slog.String("stack", string(stack)))
}

// dump returns the beginning of a packet in hexadecimal, and its length.
func dump(packet []byte) string {
	const most = 256
	if len(packet) <= most {
		return fmt.Sprintf("% x", packet)
	}
	return fmt.Sprintf("% x ... (%d bytes)", packet[:most], len(packet))
}
