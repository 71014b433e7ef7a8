package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	authhttp "github.com/uniomq/unio/internal/access/auth/http"
	"github.com/uniomq/unio/internal/access/auth/jwt"
	"github.com/uniomq/unio/internal/access/auth/ldap"
	authredis "github.com/uniomq/unio/internal/access/auth/redis"
	authsql "github.com/uniomq/unio/internal/access/auth/sql"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/amqp"
	"github.com/uniomq/unio/internal/flow/sink/aws"
	"github.com/uniomq/unio/internal/flow/sink/http"
	"github.com/uniomq/unio/internal/flow/sink/kafka"
	"github.com/uniomq/unio/internal/flow/sink/nats"
	"github.com/uniomq/unio/internal/flow/sink/redis"
	"github.com/uniomq/unio/internal/flow/sink/sql"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

// The most that one attempt may allocate, with its garbage and that of the mock.
const (
	tenantAllocation  = 4 << 20
	backendAllocation = 128 << 20
)

// target is a sink or a backend.
type target struct {
	name string
	protocol
	plainOnly  bool
	allocation uint64
	// try makes a client, uses it once, and closes it. ca is nil without TLS.
	try func(ctx context.Context, t *testing.T, address string, ca []byte) error
}

var kinds = map[string]sink.Kind{
	"amqp": amqp.New, "http": http.New, "kafka": kafka.New, "nats": nats.New, "redis": redis.New,
	"sql": sql.New, "kinesis": aws.Kind("kinesis"),
}

// tenantAction returns an action of a tenant, and a record for it. The caller closes the file.
func tenantAction(
	t *testing.T, connector, action string,
) (f *flowfile.File, a sink.Action, record func(topic string) sink.Record) {
	t.Helper()
	text := "[connector.c]\n" + connector + "\n[flow.f]\nsql = 'SELECT topic AS t FROM \"#\"'\n" +
		"[[flow.f.action]]\nconnector = 'c'\n" + action
	reach := sink.Reach{OfTenant: true} // not confined, so it may have ca_file
	f, err := new(flowfile.File).Extend("", []byte(text), kinds, reach)
	if err != nil {
		t.Fatal(err)
	}
	a = f.Flows["f"].Actions[0].Action
	return f, a, func(topic string) (r sink.Record) {
		m := &lang.Message{ID: "1", Topic: topic}
		err := f.Flows["f"].Statement.Run(m, func(o lang.Output) (err error) {
			r, err = a.Make(m, o)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
}

// ofSink returns a target. plain and secure are the connector's key with %s for the address.
func ofSink(name string, p protocol, connector, plain, secure, action string) target {
	try := func(ctx context.Context, t *testing.T, address string, ca []byte) error {
		key := plain
		if ca != nil {
			path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "ca.pem"), ca)
			key = secure + "\nca_file = '" + path + "'"
		}
		key = strings.Replace(key, "%s", address, 1)
		f, a, record := tenantAction(t, connector+"\n"+key, action)
		defer f.Close()
		return a.Send(ctx, []sink.Record{record("t")})
	}
	return target{name: name, protocol: p, allocation: tenantAllocation, try: try}
}

// ofBackend returns a target. secure is "s" with TLS, for the scheme of a URL.
func ofBackend[B auth.Backend](
	name string, p protocol, open func(address, secure string, ca []byte) (B, error),
) target {
	try := func(ctx context.Context, t *testing.T, address string, ca []byte) error {
		b, err := open(address, strings.Repeat("s", min(len(ca), 1)), ca)
		if err != nil {
			t.Fatal(err)
		}
		defer any(b).(io.Closer).Close()
		c := &broker.Client{Username: "u", HasUsername: true}
		_, err = b.Check(ctx, &auth.Request{Client: c, Password: []byte("p")})
		return err
	}
	return target{name: "auth_" + name, protocol: p, allocation: backendAllocation, try: try}
}

// tryJWKS checks a token, which waits for the first fetch. Without keys that is an error.
func tryJWKS(ctx context.Context, t *testing.T, address string, ca []byte) error {
	scheme := "http" + strings.Repeat("s", min(len(ca), 1))
	b, err := jwt.New(jwt.Options{JWKSURL: scheme + "://" + address, CA: ca})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	const token = "eyJhbGciOiJFZERTQSJ9.e30.AAAA"
	_, err = b.Check(ctx, &auth.Request{Client: new(broker.Client), Password: []byte(token)})
	return err
}

func targets() []target {
	const (
		statement = "statement = 'INSERT INTO t VALUES (${t})'"
		query     = "SELECT a FROM t WHERE u = %u"
		keys      = `{"keys":[{"kty":"OKP","crv":"Ed25519",` +
			`"x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
		plainURL, secureURL = "url = 'http://%s'", "url = 'https://%s'"
	)
	gate := auth.NewGate()
	mysqlBackend := ofBackend("mysql", mysqlProtocol,
		func(address, _ string, _ []byte) (*authsql.Backend, error) {
			url := "mysql://u@" + address + "/d"
			return authsql.New(authsql.Options{URL: url, Query: query, Gate: gate})
		})
	mysqlBackend.plainOnly = true // it trusts only the authorities of the system
	return []target{
		ofSink("nats", natsProtocol, "type = 'nats'", "url = 'nats://%s'", "url = 'tls://%s'",
			"subject = 's'\njetstream = true"),
		ofSink("amqp", amqpProtocol, "type = 'amqp'", "url = 'amqp://%s'", "url = 'amqps://%s'",
			"routing_key = 'k'"),
		ofSink("kafka", kafkaProtocol, "type = 'kafka'", "servers = ['%s']",
			"servers = ['%s']\ntls = true", "topic = 't'"),
		ofSink("redis", redisProtocol, "type = 'redis'", "url = 'redis://%s'",
			"url = 'rediss://%s'", "command = ['GET', 'k']"),
		ofSink("postgres", postgresProtocol, "type = 'sql'",
			"url = 'postgres://u@%s/d?sslmode=disable'",
			"url = 'postgres://u@%s/d?sslmode=require'", statement),
		ofSink("mysql", mysqlProtocol, "type = 'sql'", "url = 'mysql://u@%s/d'",
			"url = 'mysql://u@%s/d?tls=true'", statement),
		ofSink("http", httpProtocol(`{"errors":false}`), "type = 'http'\nformat = 'elasticsearch'",
			plainURL, secureURL, ""),
		ofSink("aws", httpProtocol(`{"Records":[{}]}`), "type = 'kinesis'\nregion = 'r'\n"+
			"access_key_id = 'k'\nsecret_access_key_env = 'SECRET'", plainURL, secureURL,
			"stream = 's'"),
		mysqlBackend,
		ofBackend("postgres", postgresProtocol,
			func(address, secure string, _ []byte) (*authsql.Backend, error) {
				mode := map[string]string{"": "disable", "s": "require"}[secure]
				url := "postgres://u@" + address + "/d?sslmode=" + mode
				return authsql.New(authsql.Options{URL: url, Query: query, Gate: gate})
			}),
		ofBackend("redis", redisProtocol,
			func(address, secure string, ca []byte) (*authredis.Backend, error) {
				url := "redis" + secure + "://" + address
				return authredis.New(authredis.Options{URL: url, CA: ca, Gate: gate})
			}),
		ofBackend("ldap", ldapProtocol, func(address, _ string, ca []byte) (*ldap.Backend, error) {
			return ldap.New(ldap.Options{
				URLs: []string{"ldap://" + address}, StartTLS: ca != nil, CA: ca, DN: "cn=%u",
			})
		}),
		ofBackend("http", httpProtocol(`{"result":"allow"}`),
			func(address, secure string, ca []byte) (*authhttp.Backend, error) {
				url := "http" + secure + "://" + address
				return authhttp.New(authhttp.Options{URL: url, CA: ca})
			}),
		{
			name: "auth_jwt", protocol: httpProtocol(keys), allocation: backendAllocation,
			try: tryJWKS,
		},
	}
}

// mutate returns a valid response that is truncated, or has an extreme number at some place.
func mutate(random *rand.Rand, valid fault) fault {
	numbers := []string{"", "\x00", "\x01", "\xfe", "\xff\xff", hugeLength, negativeLength}
	at, number := random.IntN(len(valid.first)), numbers[random.IntN(len(numbers))]
	mutated := []byte(valid.first)
	if copy(mutated[at:], number) == 0 {
		mutated = mutated[:at]
	}
	return fault{step: valid.step, first: string(mutated)}
}

// attempt tries a target once. Some clients would try again, so the context ends when the first
// connection with the fault has ended.
func (to target) attempt(t *testing.T, m *mock, ca []byte) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m.refused = cancel
	address := m.start(t, to.script)
	defer m.stop()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := to.try(ctx, t, address, ca)
	runtime.ReadMemStats(&after)
	most := to.allocation
	if testenv.Race {
		most *= 4 // pooled memory is allocated again and again
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > most {
		t.Errorf("%.80q: allocated %d bytes, want at most %d", m.fault, n, most)
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Errorf("%.80q: the client keeps the connection", m.fault)
	}
	each, _ := errors.AsType[sink.Results](err)
	if slices.ContainsFunc(append(each, err), sink.IsPermanent) {
		t.Errorf("%.80q: the error makes a dead letter: %v", m.fault, err)
	}
	return err
}

func (to target) run(t *testing.T, random *rand.Rand, config *tls.Config, ca []byte) {
	valid := &mock{tls: config, fault: fault{step: "none"}}
	if err := to.attempt(t, valid, ca); err != nil {
		t.Fatalf("without a fault: %v", err)
	}
	for _, f := range to.faults {
		reached := slices.ContainsFunc(valid.responses,
			func(r fault) bool { return r.step == f.step })
		if reached && to.attempt(t, &mock{tls: config, fault: f}, ca) == nil {
			t.Errorf("%.80q: no error", f)
		}
	}
	for range testenv.Sample(12, 100) { // a mutation may still be valid
		f := mutate(random, valid.responses[random.IntN(len(valid.responses))])
		_ = to.attempt(t, &mock{tls: config, fault: f}, ca)
	}
}

// The test measures the allocations of the process, so nothing in this package is parallel.
func TestNonsenseFromAServerIsAnErrorToRetry(t *testing.T) {
	pair, err := pki.Issue(&x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(time.Hour),
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{
			{Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key},
		},
	}
	t.Setenv("SECRET", "secret")
	random := testenv.Random(t)
	for _, to := range targets() {
		t.Run(to.name, func(t *testing.T) { to.run(t, random, nil, nil) })
		if !to.plainOnly {
			t.Run(to.name+"+tls", func(t *testing.T) { to.run(t, random, config, pair.CertPEM()) })
		}
	}
	testenv.Until(t, "the goroutines of the MySQL driver have ended", func() bool {
		stacks := make([]byte, 1<<20)
		return !strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "go-sql-driver")
	})
}

func TestChannelOfAMQPIsReplacedBeforeItsTagsRunOut(t *testing.T) {
	m := &mock{fault: fault{step: "none"}}
	address := m.start(t, amqpProtocol.script)
	defer m.stop()
	f, a, record := tenantAction(t, "type = 'amqp'\nurl = 'amqp://"+address+"'",
		"routing_key = 'k'")
	defer f.Close()
	batch := slices.Repeat([]sink.Record{record("t")}, a.Most())
	for range 10 {
		if err := a.Send(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKafkaClientWithTooManyTopicsIsReplaced(t *testing.T) {
	m := &mock{fault: fault{step: "none"}}
	address := m.start(t, kafkaProtocol.script)
	defer m.stop()
	f, a, record := tenantAction(t, "type = 'kafka'\nservers = ['"+address+"']", "topic = '${t}'")
	defer f.Close()
	var batch []sink.Record
	for i := range 1100 {
		batch = append(batch, record(fmt.Sprint("unknown", i)))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // the mock never names the topics
	defer cancel()
	results, _ := errors.AsType[sink.Results](a.Send(ctx, batch))
	if len(results) == 0 || !strings.Contains(fmt.Sprint(results[1099]), "1000 partitions") {
		t.Errorf("got %v, want the limit", results.Err())
	}
	if err := a.Send(t.Context(), []sink.Record{record("t")}); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

func TestServerCannotAskATenantForMillionsOfIterations(t *testing.T) {
	m := &mock{fault: fault{step: "none"}}
	address := m.start(t, func(p *peer) {
		p.read(int(p.read(4)[3]) - 4)
		p.reply("methods", "R"+be32(23)+be32(10)+"SCRAM-SHA-256\x00\x00")
		_, nonce, _ := strings.Cut(string(p.read(int(p.read(5)[4])-4)), "r=")
		challenge := "r=" + nonce + "x,s=c2FsdA==,i=9000000"
		p.reply("challenge", "R"+be32(8+len(challenge))+be32(11)+challenge)
	})
	defer m.stop()
	f, a, record := tenantAction(t, "type = 'sql'\nurl = 'postgres://u@"+address+
		"/d?sslmode=disable'", "statement = 'INSERT INTO t VALUES (${t})'")
	defer f.Close()
	err := a.Send(t.Context(), []sink.Record{record("t")})
	if !strings.Contains(fmt.Sprint(err), "at most 100000 iterations") {
		t.Errorf("got %v, want the limit", err)
	}
}

func TestConnectorOfATenantHasFewConnections(t *testing.T) {
	for _, to := range []struct {
		protocol
		connector, action string
	}{
		{natsProtocol, "type = 'nats'\nurl = 'nats://%s'", "subject = 's'\njetstream = true"},
		{redisProtocol, "type = 'redis'\nurl = 'redis://%s'", "command = ['GET', 'k']"},
		{httpProtocol(""), "type = 'http'\nurl = 'http://%s'", ""},
	} {
		var connections atomic.Int64
		m := &mock{fault: fault{step: "none"}}
		address := m.start(t, func(p *peer) {
			connections.Add(1)
			to.script(p)
		})
		f, a, record := tenantAction(t, fmt.Sprintf(to.connector, address), to.action)
		const workers = 160
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // NATS needs a deadline
		results, batch := make(chan error), []sink.Record{record("t")}
		for range workers {
			go func() { results <- a.Send(ctx, batch) }()
		}
		for range workers {
			if err := testenv.Receive(t, results); err != nil {
				t.Error(err)
			}
		}
		if n := connections.Load(); n > sink.TenantSends {
			t.Errorf("%q: %d connections", to.connector, n)
		}
		cancel()
		f.Close()
		m.stop()
	}
}
