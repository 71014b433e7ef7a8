package flow_test

import (
	"cmp"
	"database/sql"
	"encoding/csv"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/prometheus"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store"
)

// hostile are values that are syntax somewhere.
var hostile = []string{
	"plain", "pump 1", "é€", "a,site=other", "1,extra=2", "k=v", `x","admin":true,"y":"`,
	`1,"admin":true`, "x\"}\n{\"v\":\"row", "a\rb", "a\tb", `end\`, `a\,b`, `\"`, `C:\dir`,
	"../../admin/reset?%zz", "c2/delete?tenant=b&x=", "b#2", "..", ".", "%2e%2e", "a%2Fb", "a+b;c",
	"#comment", "a.b", "*", ">", "$JS.API.STREAM.DELETE.x", "'); DROP TABLE t; --", "</v><w>&",
	"]]><w>", "x]]", ">x", `a\=b`, "\tx",
}

func payloadOf(v string) []byte {
	text, _ := json.Marshal(map[string]string{"v": v}) // a map of texts has no error
	return text
}

// request is what a web server has got.
type request struct {
	*http.Request
	body string
}

// bench makes and sends records without a broker.
type bench struct {
	t        *testing.T
	dir, url string
	got      chan request
	last     sink.Action // This is the action that was made last.
}

// stamped finds the time that a line for InfluxDB gets.
var stamped = regexp.MustCompile(`(?m) 1700000000000\d{6}$`)

func newBench(t *testing.T) *bench {
	b := &bench{t: t, dir: t.TempDir(), got: make(chan request, 1)}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a part of it fails the test
		b.got <- request{r, stamped.ReplaceAllString(string(body), "")}
		_, _ = io.WriteString(w, `{"Records":[{}],"Successful":[{"Id":"0"}]}`)
	}))
	t.Cleanup(web.Close)
	b.url = web.URL
	return b
}

// action returns the type of a connector, and a function that gives it a value. The function
// returns the request, or else the record; nil if the value is refused.
func (b *bench) action(connector, action string) (string, func(v string) any) {
	text := flowTo(connector, action)
	if connector == "" {
		text = strings.NewReplacer("[connector.c]", "", "connector = 'c'", "").Replace(text)
	}
	text = strings.NewReplacer("WEB", b.url, "DIR", filepath.ToSlash(b.dir)).Replace(text)
	f, err := flowfile.Parse("", []byte(text), flow.Kinds)
	if err != nil {
		b.t.Fatalf("%s: %v", action, err)
	}
	b.t.Cleanup(f.Close)
	a := f.Flows["f"].Actions[0]
	b.last = a.Action
	return f.Types["c"], func(v string) (got any) {
		m := &lang.Message{ID: "1", Topic: "a/b c", Payload: payloadOf(v)}
		m.Timestamp = time.Unix(1_700_000_000, 0)
		if f.Flows["f"].Statement.Run(m, func(o lang.Output) (err error) {
			got, err = a.Make(m, o)
			return err
		}) != nil {
			return nil
		}
		if strings.Contains(connector, "WEB") || strings.Contains(connector, "DIR") {
			if err := a.Send(b.t.Context(), []sink.Record{got}); err != nil {
				b.t.Fatalf("%s, %q: %v", action, v, err)
			}
		}
		if strings.Contains(connector, "WEB") {
			return <-b.got
		}
		return got
	}
}

// The readers return the parts that a target finds, or nil if it cannot read them.

// member reads JSON, and returns the keys and the values of the object at a path. A text on the way
// is JSON, too.
func member(text string, path ...any) (parts []string) {
	var v any
	if json.Unmarshal([]byte(text), &v) != nil {
		return nil
	}
	for _, step := range path {
		if i, ok := step.(int); ok {
			v = v.([]any)[i]
		} else {
			v = v.(map[string]any)[step.(string)]
		}
	}
	if text, ok := v.(string); ok {
		return member(text)
	}
	for key, item := range v.(map[string]any) {
		parts = append(parts, key, fmt.Sprint(item))
	}
	return parts
}

func inBody(path ...any) func(any) []string {
	return func(got any) []string { return member(got.(request).body, path...) }
}

func decoded(parts []string) []string {
	for i := range parts {
		if plain, err := url.PathUnescape(parts[i]); err == nil {
			parts[i] = plain
		}
	}
	return parts
}

func pairs(query string) (parts []string) {
	all, _ := url.ParseQuery(query) // then a pair is missing
	for _, key := range slices.Sorted(maps.Keys(all)) {
		parts = append(append(parts, key), all[key]...)
	}
	return parts
}

func cells(text string) []string {
	rows, _ := csv.NewReader(strings.NewReader(text)).ReadAll() // then there are none
	return slices.Concat(rows...)
}

// groups returns the groups of a pattern in a text, without the backslashes before some characters.
func groups(pattern, escaped, text string) []string {
	parts := regexp.MustCompile("(?s)^" + pattern + "$").FindStringSubmatch(text)
	for i := range parts {
		parts[i] = regexp.MustCompile(`\\[`+escaped+`]`).ReplaceAllStringFunc(parts[i],
			func(s string) string {
				return strings.NewReplacer("n", "\n", "r", "\r", "t", "\t").Replace(s[1:])
			})
	}
	return parts[min(len(parts), 1):]
}

func matching(pattern, escaped string) func(any) []string {
	return func(got any) []string { return groups(pattern, escaped, got.(request).body) }
}

const (
	webhook = "type = 'http'\nurl = 'WEB/in?tenant=a'\n"
	influx  = webhook + "format = 'influxdb'"
	house   = "type = 'http'\nformat = 'clickhouse'\nurl = 'WEB/?query=INSERT+INTO+t+FORMAT+"
	aws     = "\nurl = 'WEB'\nregion = 'r'\naccess_key_id = 'k'\nsecret_access_key_file = 'DIR/key'"
	object  = ` = '{"v":"${v}"}'` + "\n"
	name    = `((?:[^ ,=\n\\]|\\.)+)`
	inQuote = `'((?:[^'\n\\]|\\.)*)'`
)

// place is a template of an action. In want, V is the value.
type place struct {
	connector, action string
	read              func(got any) []string
	want              string
	refused           string // a pattern of the values that are dead letters
}

func webPlaces() []place {
	segments := func(got any) []string {
		path, query, _ := strings.Cut(got.(request).RequestURI, "?")
		return append(decoded(strings.Split(path[1:], "/")), pairs(query)...)
	}
	const (
		asForm = webhook + "headers = {Content-Type = 'application/x-www-form-urlencoded'}"
		asXML  = webhook + "headers = {Content-Type = 'text/xml'}"
	)
	inForm := func(got any) []string { return member(pairs(got.(request).body)[3]) }
	elements := func(got any) []string {
		var r struct {
			V []string `xml:",any"`
		}
		_ = xml.Unmarshal([]byte(got.(request).body), &r) // then there is nothing
		return r.V
	}
	return []place{
		{webhook, "path = 'to/${v}/x'", segments, "in to V x tenant a", `^\.`},
		{webhook, `path = "to/${trim(v, '/')}/x"`, segments, "in to V x tenant a", `^\.`},
		{webhook, `path = "to/${coalesce(v, 'n/a')}/x"`, segments, "in to V x tenant a", `^\.`},
		{webhook, `path = "to/${coalesce(v, t)}/x"`, segments, "in to V x tenant a", `^\.`},
		{webhook, "path = '${v}'", segments, "in V tenant a", `^\.`},
		{webhook, "path = 'x?a=${v}&b=2'", segments, "in x a V b 2", ""},
		{webhook, "path = 'x?${v}=2'", segments, "in x V 2", ""},
		{webhook, "headers = {V = '${v}'}", func(got any) []string {
			return got.(request).Header["V"]
		}, "V", `[\r\n\t]`},
		{webhook, "body" + object, inBody(), "v V", ""},
		{webhook, "batch = 2\nbody" + object, inBody(0), "v V", ""},
		{webhook, `body = '{"v":${v}}'`, matching(`\{"v":([^",]*)\}`, "x"), "V", `[",\]\r\n]`},
		{
			asForm, "body = 'a=${v}&b=2'",
			func(got any) []string { return pairs(got.(request).body) }, "a V b 2", "",
		},
		{
			webhook, "headers = {content-type = 'text/xml'}\nbody = '<r><v>${v}</v></r>'",
			func(got any) []string {
				var r struct {
					V []string `xml:",any"`
				}
				_ = xml.Unmarshal([]byte(got.(request).body), &r) // then there is nothing
				return r.V
			}, "V", "",
		},
		{webhook, `body = '{${json_encode(v)}:"${v}"}'`, inBody(), "V V", ""},
		{webhook, `body = '${t} ", data: {"v":"${v}"}'`, func(got any) []string {
			return member(strings.TrimPrefix(got.(request).body, `a/b c ", data: `))
		}, "v V", ""},
		{asForm, `body = 'a=1&p={"v":"${v}"}'`, inForm, "v V", ""},
		{asForm, `body = 'a=1&p=%7B%22v%22:%22${v}%22%7D'`, inForm, "v V", ""},
		{asXML, "body = '<r><v><![CDATA[${v}]]></v></r>'", elements, "V", ""},
		{asXML, "body = '<r><v><![CDATA[]]${v}>]]></v></r>'", elements, "]]V>", ""},
		{asXML, "body = '<r><!-- <![CDATA[ --><v><![CDATA[a]]>${v}</v></r>'", elements, "aV", ""},
		{webhook + "format = 'elasticsearch'", "body" + object, func(got any) []string {
			_, document, _ := strings.Cut(got.(request).body, "\n")
			return member(document)
		}, "v V", ""},
		{webhook + "format = 'splunk'", "body" + object, inBody("event"), "v V", ""},
		{
			webhook + "format = 'loki'", "labels = {job = '${v}'}",
			inBody("streams", 0, "stream"), "job V", `[\r\n\t]`,
		},
		{"type = 's3'" + aws, "bucket = 'b'\nkey = 'in/${v}/x'", func(got any) []string {
			key := strings.Split(got.(request).URL.Path[1:], "/")
			key[2] = strings.NewReplacer("%2F", "/", "%25", "%").Replace(key[2])
			return key
		}, "b in V x", `^\.\.$`},
		{
			"type = 'sqs'" + aws, "queue_url = 'q'\nbody" + object,
			inBody("Entries", 0, "MessageBody"), "v V", "",
		},
		{"type = 'sns'" + aws, "target_arn = 't'\nbody" + object, func(got any) []string {
			form, _ := url.ParseQuery(got.(request).body) // then the message is missing
			return member(form.Get("Message"))
		}, "v V", ""},
		{"type = 'lambda'" + aws, "function = 'f'\nbody" + object, inBody(), "v V", ""},
		{
			"type = 'dynamodb'" + aws, "table = 't'\nbody" + object,
			inBody("RequestItems", "t", 0, "PutRequest", "Item", "v"), "S V", "",
		},
		{"type = 'kinesis'" + aws, "stream = 's'\nbody" + object, func(got any) []string {
			var in struct{ Records [1]struct{ Data []byte } }
			_ = json.Unmarshal([]byte(got.(request).body), &in) // then there is nothing
			return member(string(in.Records[0].Data))
		}, "v V", ""},
	}
}

func rowPlaces() []place {
	const noName, noNumber = `\n|\\$|\\[,=]`, `[ ,="\\[:cntrl:]]`
	return []place{
		{
			influx, "body = '${v},a=b n=1'", matching(`((?:[^ ,\n\\]|\\.)+),a=b n=1`, " ,"),
			"V", noName + `|^[#\t]|\\"`,
		},
		{influx, "body = 'm,a=${v} n=1'", matching(`m,a=`+name+` n=1`, " ,="), "V", noName},
		{influx, "body = 'm,${v}=a n=1'", matching(`m,`+name+`=a n=1`, " ,="), "V", noName},
		{influx, "body = 'm ${v}=1'", matching(`m `+name+`=1`, " ,="), "V", noName + `|"|^\t`},
		{influx, `body = 'm s="${v}"'`, matching(`m s="((?:[^"\\]|\\.)*)"`, `"\\`), "V", `\n`},
		{influx, "body = 'm n=${v} 1'", matching(`m n=`+name+` 1`, "x"), "V", noNumber},
		{influx, "body = 'm n=1 ${v}'", matching(`m n=1 `+name, "x"), "V", noNumber},
		{house + "JSONEachRow'", "body" + object, inBody(), "v V", ""},
		{house + "CSV'", "body = '1,${v},2'", func(got any) []string {
			return cells(got.(request).body)
		}, "1 V 2", ""},
		{
			house + "TabSeparated'",
			`body = "1\t${v}"`, matching(`1\t([^\t\n]*)\n`, `\\tnr`), "V", "",
		},
		{house + "TSKV'", `body = "a=${v}"`, matching(`a=([^\t\n]*)\n`, `\\tnr`), "V", ""},
		{
			house + "TSKV'", `body = "${v}=1"`,
			matching(`((?:[^\t\n=\\]|\\.)*)=1\n`, `\\tnr=`), "V", "",
		},
		{house + "TSVRaw'", `body = "1\t${v}"`, matching(`1\t(.*)\n`, "x"), "V", `[\t\n\r]`},
		{house + "LineAsString'", "body" + object, inBody(), "v V", ""},
		{house + "Regexp'", `body = "1#${v}"`, matching(`1#(.*)`, "x"), "V", `[\t\n\r\\"',;#]`},
		{house + "Values'", `body = "('${v}')"`, matching(`\(`+inQuote+`\)`, `\\'"nr`), "V", ""},
	}
}

func queuePlaces() []place {
	const (
		kafka  = "type = 'kafka'\nservers = ['127.0.0.1:1']"
		toNATS = "type = 'nats'\nurl = 'nats://127.0.0.1:1'"
		amqp   = "type = 'amqp'\nurl = 'amqp://127.0.0.1:1'"
		redis  = "type = 'redis'\nurl = 'redis://127.0.0.1:1'"
	)
	words := func(text string) []string {
		parts := strings.Split(text, ".")
		for i := range parts {
			parts[i] = strings.NewReplacer("%2E", ".", "%25", "%", "%20", " ", "%2A", "*",
				"%3E", ">", "%0A", "\n", "%0D", "\r", "%09", "\t").Replace(parts[i])
		}
		return parts
	}
	field := func(got any, name string) reflect.Value {
		return reflect.ValueOf(got).Elem().FieldByName(name)
	}
	return []place{
		{"", "topic = 'b'\npayload" + object, func(got any) []string {
			return member(string(got.(*store.Message).Payload))
		}, "v V", ""},
		{kafka, "topic = 'b'\nvalue" + object, func(got any) []string {
			return member(string(got.(*kgo.Record).Value))
		}, "v V", ""},
		{kafka, "topic = 'b${v}'", func(got any) []string {
			return []string{got.(*kgo.Record).Topic[1:]}
		}, "V", `[^\w.]`},
		{toNATS, "subject = 'b'\ndata" + object, func(got any) []string {
			return member(string(got.(*nats.Msg).Data))
		}, "v V", ""},
		{toNATS, "subject = 'b.${v}.c'", func(got any) []string {
			if strings.ContainsAny(got.(*nats.Msg).Subject, "*> \t\r\n") {
				return nil
			}
			return words(got.(*nats.Msg).Subject)
		}, "b V c", ""},
		{toNATS, "subject = '${v}'", func(got any) []string {
			return []string{strings.Join(words(got.(*nats.Msg).Subject), ".")}
		}, "V", `^[.$]`},
		{amqp, "routing_key = 'b'\nbody" + object, func(got any) []string {
			return member(string(field(got, "Body").Bytes()))
		}, "v V", ""},
		{amqp, "exchange = 'e'\nrouting_key = 'b.${v}'", func(got any) []string {
			return words(field(got, "key").String())
		}, "b V", ""},
		{redis, `command = ['SET', 'k', '{"v":"${v}"}']`, func(got any) []string {
			return member(string(got.([]any)[2].([]byte)))
		}, "v V", ""},
		{redis, `command = ['EVAL', "return '${v}'", '0']`, func(got any) []string {
			return groups("return "+inQuote, `\\'"nr`, string(got.([]any)[1].([]byte)))
		}, "V", ""},
	}
}

func (b *bench) filePlaces() []place {
	last := func(name string) string {
		text, err := os.ReadFile(filepath.Join(b.dir, name))
		if err = errors.Join(err, os.Truncate(filepath.Join(b.dir, name), 0)); err != nil {
			b.t.Fatal(err)
		}
		return string(text)
	}
	db, err := sql.Open("sqlite3", "file:"+filepath.ToSlash(b.dir)+"/a.db")
	if err == nil {
		b.t.Cleanup(func() { _ = db.Close() })
		_, err = db.Exec("CREATE TABLE t (k PRIMARY KEY, v)")
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return []place{
		{"type = 'file'\npath = 'DIR/a'", "line" + object, func(any) []string {
			return member(last("a"))
		}, "v V", ""},
		{"type = 'file'\npath = 'DIR/a.csv'", `line = '1,${v},"${v}"'`, func(any) []string {
			parts := cells(last("a.csv"))
			for i := range parts { // a line feed has become a space
				parts[i] = strings.Replace(parts[i], "} {", "}\n{", 1)
			}
			return parts
		}, "1 V V", ""},
		{
			"type = 'sql'\nurl = 'sqlite:DIR/a.db'",
			"statement = 'REPLACE INTO t VALUES (1, ${v})'",
			func(any) []string {
				var v string
				_ = db.QueryRow("SELECT v FROM t").Scan(&v) // then it is empty
				return []string{v}
			}, "V", "",
		},
	}
}

// labelPlace is a label of a series for Prometheus. The page has it as a quoted text.
func (b *bench) labelPlace() place {
	return place{
		"type = 'prometheus'",
		"metric = 'm'\nvalue = '1'\nstale_after = '0s'\nlabels = {v = '${v}'}",
		func(record any) []string {
			a := b.last.(*prometheus.Action)
			a.Clear()
			if err := a.Send(b.t.Context(), []sink.Record{record}); err != nil {
				b.t.Fatal(err)
			}
			page := httptest.NewRecorder()
			prometheus.Serve(page, httptest.NewRequest("GET", "/", nil),
				[]prometheus.Family{a.Family("")}, 0)
			found := regexp.MustCompile(`(?m)^m\{v="((?:[^"\\\n]|\\.)*)"\} 1$`).
				FindStringSubmatch(page.Body.String())
			if found == nil {
				return nil
			}
			return []string{strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\n`, "\n").Replace(found[1])}
		}, "V", "",
	}
}

// Each value comes back from its place, with nothing added. Or the place is known to refuse it.
func TestHostileValuesStayValuesInAllSinks(t *testing.T) {
	t.Parallel()
	b, tried := newBench(t), map[string]bool{}
	servertest.Write(t, filepath.Join(b.dir, "key"), "secret")
	places := slices.Concat(webPlaces(), rowPlaces(), queuePlaces(), b.filePlaces())
	for _, p := range append(places, b.labelPlace()) {
		kind, put := b.action(p.connector, p.action)
		tried[cmp.Or(kind, flowfile.Publish)] = true
		for _, v := range hostile {
			var got, want []string
			if p.refused == "" || !regexp.MustCompile(p.refused).MatchString(v) {
				for part := range strings.FieldsSeq(p.want) {
					want = append(want, strings.Replace(part, "V", v, 1))
				}
			}
			record := put(v)
			if record != nil {
				got = p.read(record)
			}
			if !slices.Equal(got, want) || record == nil != (want == nil) {
				t.Errorf("%s, %s: %q gives %q, want %q", kind, p.action, v, got, want)
			}
		}
	}
	for kind := range flow.Kinds {
		if !tried[kind] {
			t.Errorf("%s is not tried", kind)
		}
	}
}

func TestWhatIsMeantAsSyntaxStays(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	for _, c := range []struct{ connector, action, v, want string }{
		{webhook, "path = '${t}/${v}'", "x (1)", "/in/a/b%20c/x%20%281%29?tenant=a"},
		{webhook, "path = '${t}/${v}'", "x/y", "/in/a/b%20c/x%2Fy?tenant=a"},
		{webhook, "path = './${v}?q=${v}'", "a:b@c,d=(e)", "/in/a:b@c,d=(e)?q=a:b@c,d=(e)"},
		{webhook, `path = "${raw(concat(v, '/y'))}"`, "x", "/in/x/y?tenant=a"},
		{webhook, `path = "${concat(topic(1), '/y')}"`, "x", "/in/a/y?tenant=a"},
		{webhook, `path = "${parse_time('yyyy/MM', int(v))}"`, "1", "/in/1970/01?tenant=a"},
		{webhook, `body = '${v} {"a":1} ${v}'`, `",`, `", {"a":1} ",`},
		{house + "CSV'", "body = '${v},a${v}'", " x", "\" x\",a x\n"},
		{webhook, "path = '${raw(v)}'", "x/y%20z?q=1", "/in/x/y%20z?q=1"},
		{webhook, "body = '${v}'", "{\n\"a\": 1}, x", "{\n\"a\": 1}, x"},
		{webhook, `body = '[${t}] "${v}"'`, `"`, `[a/b c] """`},
		{webhook, `body = '{"a":${v}}'`, `{"b": [1, "c"]}`, `{"a":{"b": [1, "c"]}}`},
		{webhook + "headers = {Content-Type = 'text/xml'}", "body = 'a${v}'", "\t\n", "a&#9;&#10;"},
		{
			webhook + "headers = {Content-Type = 'text/xml'}",
			`body = '<${v} a${v}="${t}"><!-- ${t} -->${t}</${v}>'`, "x-1",
			`<x-1 ax-1="a/b c"><!-- a/b c -->a/b c</x-1>`,
		},
		{webhook, `body = '[${v}]'`, `1,"a"`, `[1,"a"]`},
		{webhook, `body = '{${v}}'`, `"a":1`, `{"a":1}`},
		{webhook, `body = '{"a":[${v}]}'`, `1,2`, `{"a":[1,2]}`},
		{webhook, `body = '{"a":1,${v}}'`, `"b":2`, `{"a":1,"b":2}`},
		{webhook, `body = '{"a":"${raw(lower(v))}","b":"${v}"}'`, `\"`, `{"a":"\"","b":"\\\""}`},
		{influx, "body = '${v}'", "m,a=b n=1", "m,a=b n=1"},
		{influx, "body = '${v} 1'", "m,a=b n=1", "m,a=b n=1 1"},
		{influx, "body = 'm,${v} ${v}'", "a=1,b=2", "m,a=1,b=2 a=1,b=2"},
		{influx, "body = 'm s=${v}'", `"a, b"`, `m s="a, b"`},
		{influx, `body = 'm,a=${v} s="${v}"'`, `C:\dir`, `m,a=C:\dir s="C:\dir"`},
		{influx, "body = '${raw(v)},a=${t} n=1'", "m n=1\nm", "m n=1\nm,a=a/b\\ c n=1"},
		{house + "CSV'", "body = '1;${v}'", "1,5", "1;1,5\n"},
	} {
		_, put := b.action(c.connector, c.action)
		r, _ := put(c.v).(request)
		if r.Request == nil || r.body != c.want && r.RequestURI != c.want {
			t.Errorf("%s with %q: got %+v, want %s", c.action, c.v, r, c.want)
		}
	}
}

func TestAPayloadTakesInNoOtherOfItsBatch(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	_, give := b.action(webhook, "batch = 9\nbody = '${v}'")
	for v, refused := range map[string]bool{`{"a":[0`: true, `1,2`: true, ``: true, `[1,2]`: false} {
		if got := give(v); got == nil != refused {
			t.Errorf("%q: %v", v, got)
		}
	}
	_, give = b.action(webhook, "batch = 9\nbody = '[\"${hexstr2bin(v)}\"]'")
	if give("41") == nil || give("ff") != nil {
		t.Error("expected that only what is not UTF-8 is refused")
	}
	for format, row := range map[string]string{"JSONEachRow": `{"a":1}`, "CSV": "1"} {
		to := serve(t, ok)
		connector := strings.Replace(house, "WEB", to.URL, 1) + format + "'"
		if got := sender(t, connector, "body = '${v}'")(row, row, `"a`, row); got != "tttt" {
			t.Fatal(got)
		}
		for _, want := range []string{row + "\n" + row, `"a`, row} {
			if got := strings.TrimSpace(<-to.got); got != want {
				t.Errorf("%s: got %q, want %q", format, got, want)
			}
		}
	}
}

func TestAValueThatTheTargetWouldChangeOrMisreadIsRefused(t *testing.T) {
	const asXML = webhook + "headers = {Content-Type = 'text/xml'}"
	for _, c := range [][3]string{
		{asXML, "<${v}/>", "pump 1"},
		{webhook, "[ ${v} ]", "2],[666"},
		{webhook, "{${v}}", `"a":1},{"a":2`},
		{asXML, "<${v}/>", "1"},
		{asXML, `<a b=">" ${v}="1"/>`, "c=d"},
		{asXML, "<!-- ${v} -->", "a--b"},
		{asXML, "<!-- ${v}-->", "a-"},
		{influx, "m n=${v}i", `"q"`},
		{influx, "m n=${v}", "a\x00b"},
		{influx, "m a=1,${v}=2", "time"},
		{house + "CSV'", "${v}a,1", " x"},
		{house + "CSV'", "a${v},1", "x "},
	} {
		if _, give := newBench(t).action(c[0], "body = '"+c[1]+"'"); give(c[2]) != nil {
			t.Errorf("%s takes %q", c[1], c[2])
		}
	}
	for _, body := range []string{"<v>${v}</v>", "<v><![CDATA[${v}]]></v>"} {
		_, give := newBench(t).action(asXML, "body = '"+body+"'")
		for v, refused := range map[string]bool{"a\x00": true, "\x1b[m": true, "a\tb\n": false} {
			if got := give(v); (got == nil) != refused {
				t.Errorf("%s with %q: %v", body, v, got)
			}
		}
	}
}
