package flow_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// kafkaServer starts a server with the topic t, and returns the keys of its connector.
func kafkaServer(t *testing.T, o ...kfake.Opt) (*kfake.Cluster, string) {
	k, err := kfake.NewCluster(append(o, kfake.NumBrokers(1), kfake.SeedTopics(8, "t"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	return k, fmt.Sprintf("type = 'kafka'\nservers = [%q]\n", k.ListenAddrs()[0])
}

func TestKafkaGetsTheGoodRecordsOfAClientOnceAndInOrder(t *testing.T) {
	t.Parallel()
	k, connector := kafkaServer(t,
		kfake.BrokerConfigs(map[string]string{"message.max.bytes": "2000"}))
	send := sender(t, connector+"compression = 'none'", "topic = 't'\nvalue = '${v}'")
	if got := send("0", "1", strings.Repeat("x", 3000), "2", "3") + send("4"); got != "ttpttt" {
		t.Fatal(got)
	}
	expectNumbers(t, k, 5)
}

// expectNumbers checks that the topic t begins with count records whose values are their offsets.
func expectNumbers(t *testing.T, k *kfake.Cluster, count int) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(k.ListenAddrs()...), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for n := 0; n < count; {
		for _, r := range c.PollFetches(t.Context()).Records() {
			if string(r.Value) != fmt.Sprint(n) || string(r.Key) != "c1" || r.Offset != int64(n) {
				t.Fatalf("%d: %s with the key %s at %d", n, r.Value, r.Key, r.Offset)
			}
			n++
		}
	}
}

// The client holds 10,000 records, so it is given the last ones after it has failed the others.
func TestKafkaGetsNoRecordBeforeThoseThatFailedWithABadOne(t *testing.T) {
	t.Parallel()
	k, connector := kafkaServer(t,
		kfake.BrokerConfigs(map[string]string{"message.max.bytes": "500000"}))
	send := sender(t, connector+"compression = 'none'", "topic = 't'\nvalue = '${v}'")
	const good = 10_050
	values := []string{strings.Repeat("x", 600_000)}
	for n := range good {
		values = append(values, fmt.Sprint(n))
	}
	if got := send(values...); got != "p"+strings.Repeat("t", good) {
		t.Fatalf("%.100s", got)
	}
	expectNumbers(t, k, good)
}

func TestKafkaTakesLargeRecordsAndNeedsItsTopics(t *testing.T) {
	t.Parallel()
	_, connector := kafkaServer(t)
	large := strings.Repeat(rand.Text(), 1_010_000/26)
	for _, c := range []struct{ keys, topic, v, want string }{
		{"", "t", large, "tt"},
		{"max_record_bytes = 1000000", "t", large, "pt"},
		{"compression = 'zstd'", "${v}", "missing", "pt"},
		{"", "missing", "a", "ee"},
	} {
		if got := sender(t, connector+c.keys, "topic = '"+c.topic+"'")(c.v, "t"); got != c.want {
			t.Errorf("%s, %s: got %s, want %s", c.keys, c.topic, got, c.want)
		}
	}
}

func TestKafkaLogsInWithAToken(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":"%s-%s-%s"}`, id, secret, r.FormValue("scope"))
	}))
	defer web.Close()
	file := filepath.Join(t.TempDir(), "secret")
	for keys, want := range map[string]string{
		"token_file = %q\nextensions = {pool = 'p'}": "auth=Bearer new\x01pool=p\x01",
		"client_secret_file = %q\nclient_id = 'c'\nscopes = ['s']\ntoken_url = '" + web.URL +
			"'": "auth=Bearer c-old-s\x01",
	} {
		k, connector := kafkaServer(t)
		got := new(testenv.Buffer)
		k.ControlKey(kmsg.SASLHandshake.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			k.KeepControl()
			return r.ResponseKind(), nil, true
		})
		login := kmsg.SASLAuthenticate.Int16()
		k.ControlKey(login, func(r kmsg.Request) (kmsg.Response, error, bool) {
			k.KeepControl()
			_, _ = got.Write(r.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
			return r.ResponseKind(), nil, true
		})
		servertest.Write(t, file, "old\n")
		send := sender(t, connector+"sasl = 'oauthbearer'\n"+fmt.Sprintf(keys, file), "topic = 't'")
		servertest.Write(t, file, "new\n")
		if result := send("a"); result != "t" || !strings.Contains(got.String(), want) {
			t.Errorf("%s: %s after %q", keys, result, got)
		}
	}
}

func TestKafkaGetsARecordOnceThatOutlivesItsAttempt(t *testing.T) {
	t.Parallel()
	k, connector := kafkaServer(t)
	f, err := flowfile.Parse("", []byte(flowTo(connector, "topic = 't'")), flow.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a, records := f.Flows["f"].Actions[0], []sink.Record{&kgo.Record{Topic: "t"}}
	attempt, timeout := context.WithCancel(t.Context())
	late := make(chan struct{})
	k.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		k.DropControl()
		timeout()
		k.SleepControl(func() { <-late })
		return nil, nil, false
	})
	err = a.Send(attempt, records)
	close(late)
	if again := a.Send(t.Context(), records); err == nil || again != nil {
		t.Fatalf("%v, and then %v", err, again)
	}
	var n int64
	for _, p := range k.PartitionInfos("t") {
		n += p.HighWatermark
	}
	if n != 1 {
		t.Errorf("the topic has %d records", n)
	}
}

func TestKafkaRecoversFromATopicThatWasCreatedAgain(t *testing.T) {
	t.Parallel()
	k, connector := kafkaServer(t)
	send := sender(t, connector, "topic = 't'")
	if got := send("before"); got != "t" {
		t.Fatal(got)
	}
	operator, err := kgo.NewClient(kgo.SeedBrokers(k.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	deletion, creation := kmsg.NewPtrDeleteTopicsRequest(), kmsg.NewPtrCreateTopicsRequest()
	deletion.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}
	creation.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
	}
	for _, request := range []kmsg.Request{deletion, creation} {
		if _, err := operator.Request(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Until(t, "a record is taken again", func() bool { return send("after") == "t" })
}
