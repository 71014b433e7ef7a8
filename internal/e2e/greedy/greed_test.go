//go:build e2e && linux

package greedy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// greed is the user who takes all that the broker gives. It ignores refusals.
type greed struct {
	*user
	largest int // bytes of the largest payload that fits into a packet
	// maxParked is how many connections stay open. Beyond that the oldest one is closed.
	maxParked int
	// backoff is the pause after a refusal.
	backoff time.Duration
	target  string // the address of a server that answers with nonsense

	mu     sync.Mutex
	parked []io.Closer    // connections that stay open, and are not read
	worked map[string]int // how often each act has ended without an error
}

const (
	greedyWorkers = 6
	impatience    = 2 * time.Second
)

// An act is one kind of greed.
type act struct {
	name string
	do   func(*greed, *rand.Rand) error
}

var mqttActs = []act{
	{"long filters", (*greed).subscribeLong},
	{"overlapping filters", (*greed).subscribeOverlapping},
	{"retained messages", (*greed).retain},
	{"no acknowledgements", (*greed).neverAcknowledge},
	{"incomplete packets", (*greed).sendIncomplete},
	{"flood", (*greed).flood},
	{"many parts", (*greed).sendManyParts},
	{"names, aliases and wills", (*greed).leaveWills},
}

var tenantActs = []act{
	{"rules", (*greed).writeRules},
	{"admin API", (*greed).askAdmin},
	{"flows", (*greed).writeFlows},
	{"targets", (*greed).writeConnectors},
	{"shadows", (*greed).floodShadows},
	{"aws_api", (*greed).floodAWS},
	{"HTTP", (*greed).occupyHTTP},
	{"charts", (*greed).askForCharts},
	{"search", (*greed).searchManual},
	{"console logins", (*greed).guessOperators},
}

// start begins to be greedy. stop ends that, and closes all connections.
func (g *greed) start(acts []act) (stop func()) {
	seed := testenv.Seed(g)
	g.worked, g.target = make(map[string]int), nonsenseServer(g.site, seed)
	ctx, cancel := context.WithCancel(g.Context())
	var workers sync.WaitGroup
	for n := range uint64(greedyWorkers) {
		workers.Go(func() {
			random := rand.New(rand.NewPCG(seed, n))
			for ctx.Err() == nil {
				g.perform(acts[random.IntN(len(acts))], random)
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		workers.Wait()
		for _, c := range g.parked {
			_ = c.Close()
		}
	})
}

func (g *greed) perform(a act, random *rand.Rand) {
	if a.do(g, random) != nil {
		// A user whose logins are all refused would do little else.
		clock.Sleep(g.Context(), g.backoff)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.worked[a.name]++
}

func (g *greed) park(c io.Closer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.parked = append(g.parked, c)
	if len(g.parked) > g.maxParked {
		_ = g.parked[0].Close()
		g.parked = g.parked[1:]
	}
}

// size returns the largest size in half of the cases, and otherwise any smaller one.
func size(random *rand.Rand, largest int) int {
	if random.IntN(2) == 0 {
		return largest
	}
	return max(largest>>random.IntN(18), 1)
}

func text(random *rand.Rand, largest int) string {
	return strings.Repeat("x", size(random, largest))
}

// client logs in with one of a few ids, and often with a clean start. So the user keeps giving up
// old sessions for new ones, and is not only refused.
func (g *greed) client(random *rand.Rand) (*servertest.Client, error) {
	p := hello(fmt.Sprint("greedy", random.IntN(40)), random.IntN(2) == 0)
	p.CleanStart = random.IntN(2) == 0
	return g.connect(p, impatience)
}

func subscribe(c *servertest.Client, qos int, filters ...string) error {
	p := &mqtt.Subscribe{PacketID: 1}
	for _, filter := range filters {
		s := mqtt.Subscription{Filter: filter, Options: mqtt.SubscribeOptions(qos)}
		p.Subscriptions = append(p.Subscriptions, s)
	}
	return c.TrySend(p)
}

// publish sends messages without waiting for answers, which it discards.
func (g *greed) publish(random *rand.Rand, n int, message func(i int) *mqtt.Publish) error {
	c, err := g.client(random)
	if err != nil {
		return err
	}
	defer c.Close()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for p, err := c.TryReceive(); err == nil && p.Type() != mqtt.PINGRESP; {
			p, err = c.TryReceive()
		}
	}()
	var packets []byte
	for i := 0; i < n && len(packets) < 8<<20; i++ {
		p := message(i)
		p.PacketID = uint16(i%60_000 + 1)
		packets = p.Append(packets, mqtt.V5)
	}
	defer time.AfterFunc(impatience, func() { _ = c.Close() }).Stop()
	_, _ = c.Write((&mqtt.Pingreq{}).Append(packets, mqtt.V5)) // the broker need not take it all
	<-answered
	return nil
}

func (g *greed) subscribeLong(random *rand.Rand) error {
	c, err := g.client(random)
	if err != nil {
		return err
	}
	g.park(c)
	tail := []string{text(random, 60_000), strings.Repeat("x/", 190) + "#"}[random.IntN(2)]
	c.Timeout = 0
	_ = c.SetWriteDeadline(time.Now().Add(impatience)) // if this fails, so does the next write
	for range 200 {
		if subscribe(c, 1, fmt.Sprint(random.Int(), "/", tail)) != nil {
			break
		}
	}
	return nil
}

// fanOutTopic has ten levels, so that 1,024 different filters match it.
const fanOutTopic = "g/g/g/g/g/g/g/g/g/g"

func (g *greed) subscribeOverlapping(random *rand.Rand) error {
	c, err := g.client(random)
	if err != nil {
		return err
	}
	g.park(c)
	var filters []string
	for n := range 1024 {
		levels := strings.Split(fanOutTopic, "/")
		for i := range levels {
			if n>>i&1 != 0 {
				levels[i] = "+"
			}
		}
		filters = append(filters, strings.Join(levels, "/"), fmt.Sprint("$share/", n, "/+/+/#"))
	}
	return subscribe(c, random.IntN(2), filters...)
}

func (g *greed) retain(random *rand.Rand) error {
	payload := []byte(text(random, g.largest))[random.IntN(2):] // one byte becomes none, and clears
	return g.publish(random, 3000, func(i int) *mqtt.Publish {
		name := fmt.Append(nil, "retained/", i)
		return &mqtt.Publish{Topic: name, Payload: payload, QoS: byte(i % 2), Retain: true}
	})
}

func (g *greed) neverAcknowledge(random *rand.Rand) error {
	name := fmt.Sprint("stalled/", random.IntN(50))
	c, err := g.client(random)
	if err != nil {
		return err
	}
	g.park(c)
	filter := []string{name, "$share/g/" + name, "retained/#"}[random.IntN(3)]
	if err := subscribe(c, random.IntN(3), filter); err != nil {
		return err
	}
	payload := []byte(text(random, g.largest))
	return g.publish(random, 1000, func(int) *mqtt.Publish {
		return &mqtt.Publish{Topic: []byte(name), Payload: payload, QoS: 1}
	})
}

func (g *greed) sendIncomplete(random *rand.Rand) error {
	large := mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, g.largest)}
	packet := large.Append(nil, mqtt.V5)
	c, err := g.connect(hello("", false), impatience)
	if err != nil {
		return err
	}
	g.park(c)
	_, err = c.Write(packet[:size(random, len(packet)-1)])
	return err
}

func (g *greed) flood(random *rand.Rand) error {
	name, qos := []string{fanOutTopic, "flow", "nobody"}[random.IntN(3)], byte(random.IntN(2))
	payload := fmt.Appendf(nil, `{"all":[0%s]}`, strings.Repeat(",1", size(random, 100_000)))
	return g.publish(random, 20_000, func(int) *mqtt.Publish {
		return &mqtt.Publish{Topic: []byte(name), Payload: payload, QoS: qos}
	})
}

// sendManyParts sends packets of empty user properties, before and after its login.
func (g *greed) sendManyParts(random *rand.Rand) error {
	connect := hello("parts", false)
	connect.Username, connect.HasUsername = "nobody@"+g.tenant, true
	addEmpty(&connect.Properties, 12_000)
	packet := connect.Append(nil, mqtt.V5)
	for range g.maxParked / 4 {
		conn, err := g.from.Dial("tcp", g.mqtt)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, _ = conn.Write(packet) // the broker may have closed the connection
	}
	p := &mqtt.Publish{Topic: []byte("t")}
	addEmpty(&p.Properties, size(random, g.largest/5))
	return g.publish(random, 3, func(int) *mqtt.Publish { return p })
}

func addEmpty(p *mqtt.Properties, n int) {
	for range n {
		p.AddUser("", "")
	}
}

func (g *greed) leaveWills(random *rand.Rand) error {
	longest := []int{65_000, 7000, 900}[random.IntN(3)]
	p := hello(fmt.Sprint(random.IntN(200), text(random, longest)), true)
	p.Will = &mqtt.Will{Topic: fanOutTopic, Payload: []byte(text(random, 30_000)), QoS: 1}
	c, err := g.connect(p, impatience)
	if err != nil {
		return err
	}
	if random.IntN(2) == 0 {
		return c.Close()
	}
	g.park(c)
	for alias := range uint16(10) {
		p := &mqtt.Publish{Topic: []byte(text(random, 60_000))}
		p.Properties.SetTopicAlias(alias + 1)
		if err := c.TrySend(p); err != nil {
			return err
		}
	}
	return nil
}

func (g *greed) writeRules(random *rand.Rand) error {
	var rules strings.Builder
	rules.WriteString("default allow\n")
	kind := random.IntN(4)
	for i := 0; kind < 3 && rules.Len() < 55_000; i++ {
		rules.WriteString([]string{
			"deny read,write topic=" + strings.Repeat("%c", 3000),
			fmt.Sprintf("deny read,write topic=%%c%d/#", i),
			fmt.Sprintf("deny publish,receive size=%d", 3_000_000+i),
		}[kind] + "\n")
	}
	return g.ask("PUT", "/tenants/"+g.tenant+"/rules", object{"rules": rules.String()}, nil)
}

func nested(depth int) json.RawMessage {
	return json.RawMessage(strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth))
}

func (g *greed) askAdmin(random *rand.Rand) (err error) {
	kind := random.IntN(8)
	for range 20 {
		name, large := fmt.Sprint("n", random.IntN(10_000)), text(random, 900_000)
		switch kind {
		case 0:
			err = g.ask("POST", "/traces", object{"client": large}, nil)
		case 1:
			err = g.ask("POST", "/traces", object{"topic": "#", "payload": 65_536}, nil)
		case 2:
			err = g.ask("POST", "/publish", object{
				"topic": "retained/" + name, "text": large, "retain": true, "qos": 1,
			}, nil)
		case 3:
			err = g.ask("GET", "/usage", nil, new(json.RawMessage))
		case 4:
			err = g.ask("PUT", "/tenants/"+g.tenant+"/users/"+name, object{"password": name}, nil)
		case 5:
			err = g.ask("POST", "/things/"+name+"/shadow", object{"state": object{
				"reported": object{"text": text(random, 8000)},
			}}, nil)
		default:
			lists := strings.Fields("/clients /subscriptions /retained /topics /top /things")
			err = g.ask("GET", lists[random.IntN(len(lists))], nil, new(json.RawMessage))
		}
	}
	return err
}

func (g *greed) writeFlows(random *rand.Rand) error {
	statement := []string{
		"FOREACH payload.all AS n DO n FROM 'flow'",
		"SELECT json_encode(payload) AS n FROM '#' WHERE length(json_encode(payload)) > 0",
		"SELECT topic AS n FROM '$events/session/subscribed'",
	}[random.IntN(3)]
	if random.IntN(3) == 0 {
		return g.ask("POST", "/flow-sql/try", object{
			"sql": statement, "topic": "flow",
			"payload": `{"all":[0` + strings.Repeat(",1", size(random, 400_000)) + "]}",
		}, nil)
	}
	retains := random.IntN(2) == 0
	var actions []object
	for _, name := range []string{"a", "b", "c", "d"} {
		actions = append(actions, object{"name": name, "topic": "$results/${n}", "retain": retains})
	}
	return g.ask("PUT", fmt.Sprint("/flows/f", random.IntN(6)),
		object{"sql": statement, "actions": actions}, nil)
}

func (g *greed) writeConnectors(random *rand.Rand) error {
	kinds := []struct{ connector, action object }{
		{object{"type": "nats", "url": "nats://" + g.target}, object{"subject": "s"}},
		{object{"type": "http", "url": "http://" + g.target}, object{}},
		{object{"type": "sql", "url": "mysql://u@" + g.target + "/d"}, object{"statement": "DO 1"}},
		{object{"type": "sql", "url": "postgres://u@" + g.target}, object{"statement": "SELECT 1"}},
		{object{"type": "http", "url": nested(size(random, 9000))}, object{}},
	}
	n := random.IntN(len(kinds))
	name := fmt.Sprint("target", n)
	if err := g.ask("PUT", "/connectors/"+name, kinds[n].connector, nil); err != nil {
		return err
	}
	kinds[n].action["connector"] = name
	return g.ask("PUT", "/flows/"+name,
		object{"sql": "SELECT payload FROM '#'", "actions": []object{kinds[n].action}}, nil)
}

// nonsenseServer greets like one of the targets, or not at all, and then announces huge lengths.
func nonsenseServer(s *site, seed uint64) (address string) {
	answers := []string{
		"INFO {\"max_payload\":1048576}\r\nPONG\r\nMSG a 1 999999999999999999\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: 999999999999\r\n\r\n",
		"R\x3f\xff\xff\xff", "\x01\x00\x00\x00\x0a", "\xff\xff\xff\x00",
	}
	l, random := testenv.Listen(s), rand.New(rand.NewPCG(seed, 0))
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func(answer string) {
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(impatience)) // if this fails, so does Write
				_, _ = conn.Write(append([]byte(answer), make([]byte, 4<<20)...))
			}(answers[random.IntN(len(answers))])
		}
	}()
	return l.Addr().String()
}

func (g *greed) floodShadows(random *rand.Rand) error {
	id := fmt.Sprint("thing", random.IntN(500))
	c, err := g.connect(hello(id, false), impatience)
	if err != nil {
		return err
	}
	defer c.Close()
	p := &mqtt.Publish{
		Topic:   []byte("$aws/things/" + id + "/shadow/update"),
		Payload: fmt.Appendf(nil, `{"state":{"reported":{"text":%q}}}`, text(random, 8000)),
	}
	for i := 0; i < 2000 && err == nil; i++ {
		err = c.TrySend(p)
	}
	return err
}

func (g *greed) floodAWS(random *rand.Rand) (err error) {
	kind := random.IntN(3)
	for range 30 {
		name := fmt.Sprint("n", random.IntN(10_000))
		switch kind {
		case 0:
			payload := []byte(text(random, 128<<10))
			err = g.askAWS("iotdata", "/topics/retained/"+name, "qos=1&retain=true", payload)
		case 1:
			err = g.askAWS("iotdata", "/things/"+name+"/shadow", "", nested(size(random, 40_000)))
		default:
			err = g.askAWS("iot", "/things/"+name, "", []byte("{}"))
		}
	}
	return err
}

func (g *greed) occupyHTTP(random *rand.Rand) error {
	address := []string{g.http, g.aws}[random.IntN(2)]
	for range 30 {
		conn, err := g.from.Dial("tcp", address)
		if err != nil {
			return err
		}
		g.park(conn)
		if random.IntN(2) == 0 {
			sendPartOfBody(conn, text(random, g.largest-1))
		}
	}
	return nil
}

func sendPartOfBody(conn net.Conn, part string) {
	_ = conn.SetDeadline(time.Now().Add(impatience / 10)) // if this fails, so does Write
	_, _ = fmt.Fprintf(conn, "POST /topics/t HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s",
		len(part)+1, part)
}
