// Package redis puts results into Redis and its relatives, such as Valkey, by any command.
package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// options are the keys of a connector.
type options struct {
	URL string `toml:"url"`
	sink.TLS
}

type connector struct {
	address, user, password string
	database                int
	reach                   sink.Dialer
	limits                  sink.Limits
	pool                    *redigo.Pool
	// slots limits the connections. With a limit of its own, the pool panics if it is closed while
	// a waiting goroutine gives up.
	slots sink.Slots
	// When a server has last said that it is a replica. Connections from before lead to it.
	demoted atomic.Pointer[time.Time]
}

const (
	maxConnections = 16
	maxIdle        = time.Minute
)

// New makes a connector to Redis.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Host == "" {
		t.Wrong("url", "expected redis://[USER@]HOST[:PORT][/DATABASE], or rediss:// for TLS")
		return nil
	}
	if _, given := u.User.Password(); given {
		t.Wrong("url", "expected no password in the URL: use password_file")
	}
	c := &connector{
		address: u.Host, user: u.User.Username(),
		password: t.Secret("password"), reach: sink.NewDialer(t), limits: sink.LimitsOf(t),
	}
	if u.Port() == "" {
		c.address = net.JoinHostPort(u.Hostname(), "6379")
	}
	if database := strings.Trim(u.Path, "/"); database != "" {
		if c.database, err = strconv.Atoi(database); err != nil {
			t.Wrong("url", "expected the number of a database, not %q", database)
		}
	}
	if config := o.For(t, u, u.Scheme == "rediss"); config != nil {
		c.reach = c.reach.WithTLS(config)
	}
	c.slots = make(sink.Slots, c.limits.Connections(maxConnections))
	c.pool = &redigo.Pool{
		MaxIdle: cap(c.slots), IdleTimeout: maxIdle, DialContext: c.dial,
		TestOnBorrow: func(_ redigo.Conn, used time.Time) error {
			if at := c.demoted.Load(); at != nil && !used.After(*at) {
				return net.ErrClosed
			}
			return nil
		},
	}
	return c
}

// dial connects to the server, and logs in.
func (c *connector) dial(ctx context.Context) (redigo.Conn, error) {
	reach := func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := c.reach(ctx, network, address)
		return readlimit.NewExchange(nc, c.limits.Response, readlimit.Redis), err
	}
	conn, err := redigo.DialContext(ctx, "tcp", c.address, redigo.DialContextFunc(reach),
		redigo.DialWriteTimeout(sink.DialTimeout))
	if err != nil {
		return nil, err
	}
	switch {
	case c.user != "":
		_, err = redigo.DoContext(conn, ctx, "AUTH", c.user, c.password)
	case c.password != "":
		_, err = redigo.DoContext(conn, ctx, "AUTH", c.password)
	}
	if err == nil && c.database != 0 {
		_, err = redigo.DoContext(conn, ctx, "SELECT", c.database)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Close implements sink.Connector.
func (c *connector) Close() { _ = c.pool.Close() }

type action struct {
	*connector
	command []*lang.Template
	most    int
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := struct {
		Command []string `toml:"command"`
		Batch   int      `toml:"batch"`
	}{Batch: 500}
	if !t.Decode(&o) {
		return nil
	}
	a := &action{connector: c, most: o.Batch}
	if len(o.Command) == 0 {
		t.Wrong("command", "expected a command and its arguments, such as "+
			`["XADD", "temperatures", "*", "temp", "${temp}"]`)
	}
	if o.Batch < 1 || o.Batch > maxBatch {
		t.Wrong("batch", "expected a number from 1 to %d", maxBatch)
	}
	for _, text := range o.Command {
		a.command = append(a.command, t.Template("command", text))
	}
	if len(o.Command) > 1 && strings.EqualFold(o.Command[0], "EVAL") {
		a.command[1].As(escape.Code)
	}
	return a
}

const maxBatch = 10_000

// Most implements sink.Action.
func (a *action) Most() int { return a.most }

// Make implements sink.Action. A record has the arguments of the command, and first its name.
func (a *action) Make(_ *lang.Message, o lang.Output) (sink.Record, error) {
	args := make([]any, len(a.command))
	for i, t := range a.command {
		text, err := t.Append(nil, o)
		if err != nil {
			return nil, err
		}
		args[i] = text
	}
	return args, nil
}

// Send implements sink.Action. The commands leave together, and the answers are read after that.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	if err := a.slots.Acquire(ctx); err != nil {
		return err
	}
	defer a.slots.Release()
	c, err := a.pool.GetContext(ctx)
	if err != nil {
		return err
	}
	replica := false
	defer func() {
		if _ = c.Close(); replica { // it goes back to the pool
			a.demoted.Store(new(time.Now()))
		}
	}()
	for _, r := range all {
		args := r.([]any)
		if err := c.Send(string(args[0].([]byte)), args[1:]...); err != nil {
			return err
		}
	}
	if err := c.Flush(); err != nil {
		return err
	}
	results := make(sink.Results, len(all))
	for i := range all {
		_, err := redigo.ReceiveContext(c, ctx)
		if refused, ok := errors.AsType[redigo.Error](err); ok {
			results[i] = classify(refused)
			replica = replica || isReplica.MatchString(string(refused))
		} else if err != nil {
			results.Fill(i, err)
			break
		}
	}
	return results.Err()
}

// The codes begin an error, or follow a dash in that of a script.
var (
	isReplica   = lazyregexp.New(`(^|-)(READONLY|MASTERDOWN)\b`)
	aboutServer = lazyregexp.New(`(^|-)(READONLY|MASTERDOWN|LOADING|OOM|BUSY|MISCONF|` +
		`NOREPLICAS|NOAUTH|WRONGPASS|DENIED|CLUSTERDOWN|TRYAGAIN|MOVED|ASK)\b|^ERR max number of`)
	aboutCommand = lazyregexp.New(`^(ERR|WRONGTYPE)\b`)
)

func classify(answer redigo.Error) error {
	switch err := fmt.Errorf("the server responded: %w", answer); {
	case aboutServer.MatchString(string(answer)):
		return err
	case aboutCommand.MatchString(string(answer)):
		return sink.Permanent(err)
	default: // such as NOPERM, which may be about one key
		return sink.Doubtful(err)
	}
}
