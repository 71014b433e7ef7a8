package auth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// from returns a client with an address.
func from(address, user string) *broker.Client {
	c := named(user)
	c.RemoteAddr = &net.TCPAddr{IP: net.ParseIP(address), Port: 1}
	return c
}

func TestARefusedPairIsNotHashedAgain(t *testing.T) {
	t.Parallel()
	g := NewGate()
	a := New(Options{Listener: Listener{Passwords: passwords(t, "joe", "ann")}, Gate: g})
	try := func(user, password string, want error, hashes int64) {
		t.Helper()
		before := g.computed.Load()
		for range 100 {
			if err := a.Authenticate(t.Context(), from("192.0.2.1", user),
				[]byte(password)); !errors.Is(err, want) {
				t.Fatalf("%s with %s: %v", user, password, err)
			}
		}
		if n := g.computed.Load() - before; n != hashes {
			t.Errorf("%s with %s, 100 times: %d hashes, want %d", user, password, n, hashes)
		}
	}
	try("joe", "wrong", mqtt.NotAuthorized, 1)
	try("ann", "wrong", mqtt.NotAuthorized, 1)
	// An unknown user must cost as much as a known one.
	try("nobody", "wrong", mqtt.NotAuthorized, 1)
	try("nobody", "NOBODY", mqtt.NotAuthorized, 1)
	try("joe", "JOE", nil, 100)
	a.Set(Options{Listener: Listener{Passwords: passwords(t, "joe", "ann", "nobody")}, Gate: g})
	try("nobody", "NOBODY", nil, 100)
	for i := range 2 * maxRefused {
		g.refused.put(tag(fmt.Sprint(i)), Answer{}, time.Now())
	}
	if n := g.refused.entries.Len(); n != maxRefused {
		t.Errorf("%d pairs are remembered", n)
	}
	hash := cheap(t, "right").String()
	for _, known := range []bool{true, false} { // users of a database, where each decoy is new
		var d Decoy
		before := g.computed.Load()
		for range 10 {
			r := &Request{named("sql"), []byte("x")}
			var err error
			if known {
				_, err = d.Check(t.Context(), g, r, hash)
			} else {
				_, err = d.Unknown(t.Context(), g, r)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if n := g.computed.Load() - before; n != 1 {
			t.Errorf("a user of a database, known %v: %d hashes", known, n)
		}
	}
}

// queued waits until n callers wait at a gate.
func queued(t *testing.T, g *Gate, n int) {
	t.Helper()
	testenv.Eventually(t, func() error {
		if _, waiting := g.turns.Usage(); waiting != n {
			return fmt.Errorf("%d wait, want %d", waiting, n)
		}
		return nil
	})
}

// occupy takes the whole capacity of a gate. leave gives it back.
func occupy(t *testing.T, g *Gate) (leave func()) {
	t.Helper()
	leave, err := g.enter(t.Context(), named("all"), maxMemory)
	if err != nil {
		t.Fatal(err)
	}
	return leave
}

func TestALoginWithOwnTurnsIsApartFromThoseOfClients(t *testing.T) {
	t.Parallel()
	g := NewGate()
	a := New(Options{Listener: Listener{Passwords: passwords(t, "joe")}, Gate: g})
	g.matched.Store(true)
	defer occupy(t, g)()
	patient, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	turnsTaken := 0
	ctx := WithOwnTurns(patient, func(context.Context) (func(), error) {
		return func() { turnsTaken++ }, nil
	})
	if err := a.Authenticate(ctx, named("joe"), []byte("JOE")); err != nil {
		t.Fatalf("while the gate is full: %v", err)
	}
	err := a.Authenticate(ctx, named("joe"), []byte("wrong"))
	if !errors.Is(err, mqtt.NotAuthorized) || turnsTaken != 2 {
		t.Errorf("a wrong password: %v, after %d turns", err, turnsTaken)
	}
	if !g.matched.Load() {
		t.Error("the wrong password has taken the spare processor from the clients")
	}
}

// TestAddressesTakeTurns checks that a client does not wait for a hundred earlier guesses of
// another address, but only for one.
func TestAddressesTakeTurns(t *testing.T) {
	t.Parallel()
	g := NewGate()
	g.minWeight = gateRoom // one at a time
	leave := occupy(t, g)
	var mu sync.Mutex
	var order []string
	var done sync.WaitGroup
	waiting := 0
	come := func(c *broker.Client) {
		done.Go(func() {
			leave, err := g.enter(context.Background(), c, 0)
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			order = append(order, c.Username)
			mu.Unlock()
			leave()
		})
		waiting++
		queued(t, g, waiting)
	}
	for i := range 100 {
		come(from(fmt.Sprintf("2001:db8::%x", i), "guesser")) // all of one /64 network
	}
	come(from("192.0.2.1", "joe"))
	come(from("192.0.2.1", "jim"))
	come(from("192.0.2.2", "ann"))
	leave()
	done.Wait()
	want := []string{"guesser", "joe", "ann", "guesser", "jim", "guesser"}
	if !slices.Equal(order[:len(want)], want) || len(order) != waiting {
		t.Errorf("order %q of %d", order[:len(want)], len(order))
	}
	if used, waiting := g.turns.Usage(); waiting > 0 || used > 0 {
		t.Errorf("left behind: %d wait, %d are used", waiting, used)
	}
}

func TestCanceledWaiterTakesNoCapacity(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testCanceledWaiter)
}

func testCanceledWaiter(t *testing.T) {
	g := NewGate()
	leave := occupy(t, g)
	var done sync.WaitGroup
	for i := range 10 {
		ctx, cancel := context.WithCancel(t.Context())
		done.Go(func() {
			_, err := g.Matches(ctx, &Request{from("192.0.2.1", "joe"), []byte("x")}, &Hash{})
			if !errors.Is(err, mqtt.ServerBusy) {
				t.Errorf("%v", err)
			}
		})
		queued(t, g, 1)
		if i%2 == 0 {
			cancel()
			queued(t, g, 0)
			continue
		}
		synctest.Wait()
		cancel()
		leave() // the turn comes before the waiter has left its line, or after that
		done.Wait()
		leave = occupy(t, g)
	}
	leave()
	done.Wait()
	if used, waiting := g.turns.Usage(); waiting > 0 || used > 0 {
		t.Errorf("left behind: %d wait, %d are used", waiting, used)
	}
}

// dial starts a broker with an Authenticator. connect opens a connection and sends CONNECT.
func dial(t *testing.T, a broker.Authenticator) (connect func(user, password string) net.Conn) {
	t.Helper()
	l := testenv.Listen(t)
	brokertest.Start(t, broker.Options{Authenticator: a}, l)
	return func(user, password string) net.Conn {
		c := servertest.Dial(t, l.Addr(), mqtt.V311)
		c.Send(&mqtt.Connect{
			Version: mqtt.V311, ClientID: "c", CleanStart: true, Username: user, HasUsername: true,
			HasPassword: true, Password: []byte(password),
		})
		return c
	}
}

func TestNoHashIsComputedForAClosedConnection(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" { // there a closed connection is not noticed
		return
	}
	g := NewGate()
	decided := make(chan *Decision, 20)
	a := New(Options{
		Listener: Listener{Passwords: passwords(t, "joe")}, Gate: g,
		Decided: func(_ *broker.Client, d *Decision) { decided <- d },
	})
	connect := dial(t, a)
	leave := occupy(t, g)
	var gone []net.Conn
	for i := range 10 {
		gone = append(gone, connect("joe", fmt.Sprint(i)))
	}
	queued(t, g, len(gone))
	for _, nc := range gone {
		_ = nc.Close()
	}
	stays := connect("joe", "JOE")
	queued(t, g, len(gone)+1)
	leave()
	allowed := 0
	for range len(gone) + 1 {
		if d := testenv.Receive(t, decided); d.Allowed {
			allowed++
		} else if !strings.Contains(d.String(), ErrGone.Error()) {
			t.Errorf("decided: %v", d)
		}
	}
	if n := g.computed.Load(); n != 1 || allowed != 1 {
		t.Errorf("%d hashes, %d clients let in, want one", n, allowed)
	}
	_ = stays.Close()
}

func TestAClientThatPublishesAndLeavesGetsItsTurn(t *testing.T) {
	t.Parallel()
	g, l := NewGate(), testenv.Listen(t)
	a := New(Options{Listener: Listener{Passwords: passwords(t, "joe")}, Gate: g})
	b := brokertest.Start(t, broker.Options{Authenticator: a}, l)
	leave := occupy(t, g)
	rooms := []string{"1", "2", "3", "4", "5"}
	for _, room := range rooms {
		c := servertest.Dial(t, l.Addr(), mqtt.V311)
		c.Send(&mqtt.Connect{
			Version: mqtt.V311, ClientID: room, CleanStart: true, Username: "joe",
			HasUsername: true, HasPassword: true, Password: []byte("JOE"),
		}, &mqtt.Publish{Topic: []byte(room), Payload: []byte("21"), Retain: true},
			new(mqtt.Disconnect))
		_ = c.Close()
	}
	queued(t, g, len(rooms))
	leave()
	for _, room := range rooms {
		testenv.Until(t, "the message has arrived",
			func() bool { return b.Retained().Get(room) != nil })
	}
}

// TestGuessesCountEvenIfTheClientHangsUp checks that a wrong password counts each time if the
// client does not wait for the answer.
func TestGuessesCountEvenIfTheClientHangsUp(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		return
	}
	asked, hungUp := make(chan struct{}), make(chan struct{})
	guard := &recorder{delay: time.Hour}
	decided := make(chan struct{})
	a := New(Options{
		Listener: Listener{Chain: []Backend{slow(func() { asked <- struct{}{}; <-hungUp })}},
		Guard:    guard,
		Decided:  func(*broker.Client, *Decision) { decided <- struct{}{} },
	})
	connect := dial(t, a)
	for range 3 {
		nc := connect("joe", "wrong")
		testenv.Receive(t, asked)
		_ = nc.Close()
		hungUp <- struct{}{}
		testenv.Receive(t, decided)
	}
	seen := map[uint64]bool{}
	for _, l := range guard.logins {
		seen[l.Credential] = true
	}
	if len(seen) != 3 {
		t.Errorf("%d attempts, want 3", len(seen))
	}
}

// slow is a Backend that denies when the function returns.
type slow func()

func (slow) Name() string { return "slow" }

func (s slow) Check(context.Context, *Request) (Answer, error) {
	s()
	return Denied("no"), nil
}

// bounded is a slow Backend with one connection.
type bounded struct{ slow }

func (bounded) Connections() int { return 1 }

// TestAddressesTakeTurnsAtARemoteBackend lets a client wait while another address has sent a
// hundred guesses.
func TestAddressesTakeTurnsAtARemoteBackend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, takeTurnsAtARemoteBackend)
}

func takeTurnsAtARemoteBackend(t *testing.T) {
	asked, answer := make(chan struct{}), make(chan struct{})
	b := Remote(bounded{func() { asked <- struct{}{}; <-answer }},
		RemoteOptions{CacheSize: 1000, CacheTimeFailed: time.Hour}).(*remote)
	var done sync.WaitGroup
	joe := make(chan struct{})
	check := func(c *broker.Client, password string) {
		a, err := b.Check(context.Background(), &Request{c, []byte(password)})
		if err != nil || a.Verdict != Deny {
			t.Errorf("%+v, %v", a, err)
		}
	}
	g := &Gate{turns: b.turns}
	for i := range 100 {
		// Each password twice.
		done.Go(func() { check(from("192.0.2.1", "guesser"), fmt.Sprint(i/2)) })
		if i == 0 {
			<-asked
		} else {
			queued(t, g, i)
		}
	}
	done.Go(func() { check(from("192.0.2.2", "joe"), "x"); close(joe) })
	queued(t, g, 100)
	calls := 1
	for waits := true; waits; calls++ {
		answer <- struct{}{}
		select {
		case <-asked:
		case <-joe:
			waits = false
		}
		if calls > 10 {
			t.Error("joe waits behind the guesser")
			break
		}
	}
	close(answer)
	ended := make(chan struct{})
	go func() { done.Wait(); close(ended) }()
	for more := true; more; {
		select {
		case <-asked:
			calls++
		case <-ended:
			more = false
		}
	}
	if calls > 55 {
		t.Errorf("%d calls for 51 passwords", calls)
	}
}
