//go:build e2e && unix

package state

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

const (
	numbers = 100_000
	rooms   = 50
	burst   = 500
	kills   = 3
)

// The action may write a row twice, which the table ignores. A window that closes twice with other
// contents, or a message that counts twice or never, changes the totals.
const (
	table = `CREATE TABLE windows (key text, start bigint, count bigint, sum bigint,
		UNIQUE (key, start, count, sum))`
	flows = `
[stream.all]
filters = ["rooms/+"]

[connector.db]
type = "sql"
url = %q
password_file = %q

[flow.totals]
sql = "SELECT payload.n AS n FROM 'rooms/+'"
window = "1s"

[[flow.totals.action]]
connector = "db"
statement = """INSERT INTO windows VALUES (${key}, ${start}, ${count}, ${n.sum})
  ON CONFLICT DO NOTHING"""
`
)

// site is one broker or a cluster.
type site struct {
	t     *testing.T
	nodes []*clitest.Node
	// receive gets the messages of the session, on each of its connections.
	receive paho.MessageHandler
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func start(t *testing.T, size int, lines ...string) *site {
	lines = append(lines, "allow_anonymous true")
	if size > 1 {
		return &site{t: t, nodes: clitest.StartCluster(t, size, lines...)}
	}
	c := nodetest.OnPort(t, lines...)
	c.DataDir = c.Dir
	n := clitest.NewNode(t, c)
	n.Start()
	return &site{t: t, nodes: []*clitest.Node{n}}
}

// stageNode returns the node on which the stage of the only flow runs.
func (s *site) stageNode() (found *clitest.Node) {
	testenv.Eventually(s.t, func() error {
		var list struct{ Items []flow.Status }
		var members struct {
			Items []struct{ Name, Address string }
		}
		admin := s.nodes[0].Admin()
		if err := admin.Do(s.t.Context(), http.MethodGet, "/flows", nil, nil, &list); err != nil {
			return err
		}
		stage := list.Items[0].Actions[1]
		if stage.State != flow.Running {
			return fmt.Errorf("the stage is %+v", stage)
		}
		found = s.nodes[0]
		if len(s.nodes) == 1 {
			return nil
		}
		err := admin.Do(s.t.Context(), http.MethodGet, "/nodes", nil, nil, &members)
		for _, m := range members.Items {
			has := func(n *clitest.Node) bool { return n.Member.Address() == m.Address }
			if m.Name == stage.Node {
				found = s.nodes[slices.IndexFunc(s.nodes, has)]
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("%v does not have the node %s", members, stage.Node))
	})
	return found
}

// saveFlow saves the flow f, and returns when its queues are open. A new cluster rebalances some
// seconds after its start, and a mode is not added while shards move. The answer may then be 503,
// and the request is repeated as the manual advises. Any other error is final.
func (s *site) saveFlow(d flow.Definition) error {
	var final error
	unavailable := testenv.Poll(testenv.Patience, func() error {
		err := s.nodes[1].Admin().Do(s.t.Context(), http.MethodPut, "/flows/f", nil, d, nil)
		p, isProblem := errors.AsType[*client.Problem](err)
		if isProblem && p.Status == http.StatusServiceUnavailable {
			return err
		}
		final = err
		return nil
	})
	return errors.Join(unavailable, final)
}

func (s *site) readStream(query url.Values) (*http.Response, error) {
	const path = "/streams/all/messages"
	return s.nodes[0].Admin().Send(s.t.Context(), http.MethodGet, path, query, nil)
}

// connect returns a client with a stored session.
func (s *site) connect() (c paho.Client) {
	o := paho.NewClientOptions().SetClientID("sensor").SetCleanSession(false)
	o.SetAutoReconnect(false).SetDefaultPublishHandler(s.receive)
	for _, n := range s.nodes {
		o.AddBroker("tcp://" + n.Address())
	}
	testenv.Eventually(s.t, func() error {
		c = paho.NewClient(o.SetProtocolVersion(4).SetStore(paho.NewMemoryStore()))
		token := c.Connect()
		token.Wait()
		return token.Error()
	})
	s.t.Cleanup(func() { c.Disconnect(0) })
	return c
}

// qos returns the QoS at which the stream and the flow get the same messages. If a node dies
// before it has acknowledged a message at QoS 1, only one of the two may have that copy.
func (s *site) qos() byte {
	if len(s.nodes) > 1 {
		return 2
	}
	return 1
}

// publish sends some numbers until each is acknowledged. It calls meanwhile before the first
// acknowledgement is awaited.
func (s *site) publish(c paho.Client, all []int, meanwhile func()) paho.Client {
	for len(all) > 0 {
		if !c.IsConnectionOpen() {
			c = s.connect()
		}
		tokens := make(map[int]paho.Token)
		for _, n := range all {
			topic := fmt.Sprint("rooms/", n%rooms)
			tokens[n] = c.Publish(topic, s.qos(), false, fmt.Sprintf(`{"n":%d}`, n))
		}
		meanwhile()
		meanwhile = func() {}
		all = slices.DeleteFunc(all, func(n int) bool {
			for !tokens[n].WaitTimeout(time.Millisecond) {
				if !c.IsConnectionOpen() {
					return false
				}
			}
			return tokens[n].Error() == nil
		})
	}
	return c
}

type totals struct{ count, sum int64 }

// streamTotals adds up the stream, and checks that it has each number.
func (s *site) streamTotals() (all totals, _ error) {
	seen := make(map[int64]bool)
	const page = 10_000
	for query := (url.Values{"limit": {fmt.Sprint(page)}}); ; {
		answer, err := s.readStream(query)
		if err != nil {
			return all, err
		}
		for d := json.NewDecoder(answer.Body); ; {
			var line struct{ Payload string }
			var payload struct{ N int64 }
			if err := d.Decode(&line); errors.Is(err, io.EOF) {
				break
			}
			s.must(json.Unmarshal([]byte(line.Payload), &payload))
			all.count, all.sum, seen[payload.N] = all.count+1, all.sum+payload.N, true
		}
		s.must(answer.Body.Close())
		query.Set("cursor", answer.Header.Get("Unio-Cursor"))
		if query.Get("cursor") == "" {
			break
		}
	}
	if len(seen) != numbers {
		return all, fmt.Errorf("the stream has %d of %d numbers", len(seen), numbers)
	}
	return all, nil
}

func TestWindowsAddUpToWhatAStreamHas(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) { addUp(t, size) })
	}
}

func addUp(t *testing.T, size int) {
	address := servers.PostgreSQL(t)
	db, err := sql.Open("pgx", strings.Replace(address, "@", ":"+servers.Password+"@", 1))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	s := start(t, size, "flow_file "+clitest.File(t,
		fmt.Sprintf(flows, address, clitest.File(t, servers.Password))))
	_, err = db.ExecContext(t.Context(), table)
	s.must(err)
	s.awaitStream()
	c := s.connect()
	for first := 0; first < numbers; first += burst {
		all := make([]int, burst)
		for i := range all {
			all[i] = first + i
		}
		if first == 0 || first%(numbers/(kills+1)) != 0 {
			c = s.publish(c, all, func() {})
			continue
		}
		victim := s.stageNode()
		c = s.publish(c, all, func() {
			victim.Kill()
			if size == 1 {
				victim.Start()
			}
		})
		if size > 1 { // The others have taken over.
			victim.Start()
			nodetest.AwaitCopies(t, victim.Admin(), size)
		}
	}
	var want totals
	testenv.Eventually(t, func() (err error) {
		want, err = s.streamTotals()
		return err
	})
	testenv.Eventually(t, func() error {
		var got totals
		var twice int
		const query = `SELECT coalesce(sum(count), 0), coalesce(sum(sum), 0),
			count(*) - count(DISTINCT (key, start)) FROM windows`
		err := db.QueryRowContext(t.Context(), query).Scan(&got.count, &got.sum, &twice)
		if err == nil && (got != want || twice > 0) {
			err = fmt.Errorf("got %+v, want %+v; %d windows came twice", got, want, twice)
		}
		return err
	})
	t.Logf("the windows and the stream have %+v", want)
}

// awaitStream waits until the stream and the flow get messages.
func (s *site) awaitStream() {
	s.stageNode()
	testenv.Eventually(s.t, func() error {
		answer, err := s.readStream(nil)
		if err != nil {
			return err
		}
		return answer.Body.Close()
	})
}

type keyPage struct {
	Items []flow.KeyStatus
	Next  string
}

func TestEachNodeAnswersForTheKeysAlsoAfterAFailover(t *testing.T) {
	s := start(t, 3)
	const keys, odd = "/flows/quiet/keys", "a b/%2F?#é"
	s.must(s.nodes[0].Admin().Do(t.Context(), http.MethodPut, "/flows/quiet", nil, flow.Definition{
		SQL: "SELECT * FROM 'rooms/+'", Actions: []flow.Keys{{"topic": "alarm"}},
		ModeKeys: flowfile.ModeKeys{Key: "payload", Silence: "1s"},
	}, nil))
	c := s.connect()
	for _, key := range []string{odd, "b", "c"} {
		c.Publish("rooms/1", 1, false, key).Wait()
	}
	awaitSilent := func(n *clitest.Node, want ...string) {
		testenv.Eventually(t, func() error {
			var got []string
			for query := (url.Values{"state": {"silent"}, "limit": {"2"}}); ; {
				var page keyPage
				err := n.Admin().Do(t.Context(), http.MethodGet, keys, query, nil, &page)
				for _, k := range page.Items {
					got = append(got, k.Key)
				}
				query.Set("cursor", page.Next)
				if page.Next == "" && !slices.Equal(got, want) {
					return errors.Join(err, fmt.Errorf("the silent keys are %q", got))
				} else if page.Next == "" {
					return nil
				}
			}
		})
	}
	for _, n := range s.nodes {
		awaitSilent(n, odd, "b", "c")
	}
	victim := s.stageNode()
	other := s.nodes[(slices.Index(s.nodes, victim)+1)%len(s.nodes)]
	path := keys + "/" + url.PathEscape(odd)
	s.must(other.Admin().Do(t.Context(), http.MethodDelete, path, nil, nil, nil))
	victim.Kill()
	awaitSilent(other, "b", "c")
}

func TestNoMessageIsLostWhileAModeIsAddedAndRemoved(t *testing.T) {
	s := start(t, 3, "max_queued_messages 0")
	define := func(keys flowfile.ModeKeys) error {
		return s.saveFlow(flow.Definition{
			SQL: "SELECT payload.n AS n FROM 'rooms/+'", ModeKeys: keys,
			Actions: []flow.Keys{{"topic": "out", "payload": "${n}"}},
		})
	}
	s.must(define(flowfile.ModeKeys{}))
	var mu sync.Mutex
	got := make(map[string]bool)
	s.receive = func(_ paho.Client, m paho.Message) {
		mu.Lock()
		defer mu.Unlock()
		got[string(m.Payload())] = true
	}
	c := s.connect()
	token := c.Subscribe("out", 1, nil)
	token.Wait()
	s.must(token.Error())
	sent := 0
	for round := range 10 {
		changed := make(chan error, 1)
		go func() { changed <- define(flowfile.ModeKeys{Changes: round%2 == 0}) }()
		// Messages are on their way at each moment, and some changes overtake the one before.
		for after := 0; after < 5<<(round%5); after += len(changed) {
			var numbers []int
			for range 20 {
				numbers = append(numbers, sent)
				sent++
			}
			c = s.publish(c, numbers, func() {})
		}
		s.must(<-changed)
		if round == 5 { // A node also ends the connection when the session moves.
			c.Disconnect(0)
			c = s.connect()
		}
	}
	testenv.Eventually(t, func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(got) != sent {
			return fmt.Errorf("%d of %d numbers have arrived", len(got), sent)
		}
		return nil
	})
}
