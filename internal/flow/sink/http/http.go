// Package http puts results into web servers: webhooks, and databases that take data over HTTP.
//
// A connector has the URL of the server, and may have a format, such as influxdb. The format says
// how many results make the body of one request, and how the server tells which of them it has not
// taken. The formats ntfy, slack and telegram send a text to people instead: see notifier.go.
package http

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// options are the keys of a connector.
type options struct {
	URL      string            `toml:"url"`
	Format   string            `toml:"format"`
	Username string            `toml:"username"`
	Headers  map[string]string `toml:"headers"`
	sink.TLS
}

type connector struct {
	url    *url.URL
	format *format
	header http.Header
	sink.Client
}

// New makes a connector to a web server.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	if newNotifier := services[o.Format]; newNotifier != nil {
		if c := newNotifier(t, &o); c != nil {
			return c
		}
		return nil
	}
	if formats[o.Format] == nil {
		names := slices.AppendSeq(slices.Collect(maps.Keys(formats)), maps.Keys(services))
		slices.Sort(names)
		t.Wrong("format", "expected one of %s, or no format", strings.Join(names[1:], ", "))
		return nil
	}
	c := newConnector(t, &o, formats[o.Format])
	if c == nil {
		return nil
	}
	c.authorize(t, &o)
	return c
}

// newConnector returns a connector without credentials, or nil after a mistake.
func newConnector(t sink.Table, o *options, f *format) *connector {
	c := &connector{format: f, header: make(http.Header)}
	var err error
	c.url, err = url.Parse(o.URL)
	if err != nil || c.url.Scheme != "http" && c.url.Scheme != "https" || c.url.Host == "" {
		t.Wrong("url", "expected http://HOST[:PORT]/PATH or https://HOST[:PORT]/PATH")
		return nil
	}
	if adapt := c.format.adapt; adapt != nil {
		c.format = adapt(*c.format, c.url)
	}
	o.CheckScheme(t, c.url, "https")
	if c.url.User != nil {
		t.Wrong("url", "expected no password in the URL: use username and password_file")
	}
	for _, part := range longWord.FindAllString(c.url.RequestURI(), -1) {
		t.Hide(part)
	}
	for name, v := range o.Headers {
		c.header.Set(name, v)
		t.Hide(v)
	}
	c.Client = sink.NewClient(t, &o.TLS)
	return c
}

// longWord finds the parts of a URL that may be secrets.
var longWord = lazyregexp.New(`[\w-]{12,}`)

func (c *connector) authorize(t sink.Table, o *options) {
	switch token, password := t.Secret("token"), t.Secret("password"); {
	case token != "" && o.Username != "":
		t.Wrong("username", "expected either a token, or username and a password")
	case token != "":
		c.header.Set("Authorization", cmp.Or(c.format.scheme, "Bearer ")+token)
	case o.Username != "":
		r := http.Request{Header: c.header}
		r.SetBasicAuth(o.Username, password)
		t.Hide(strings.TrimPrefix(c.header.Get("Authorization"), "Basic "))
	}
}

// actionOptions are the keys of an action.
type actionOptions struct {
	Method  string            `toml:"method"`
	Path    string            `toml:"path"`
	Headers map[string]string `toml:"headers"`
	Body    string            `toml:"body"`
	Labels  map[string]string `toml:"labels"`
	Batch   int               `toml:"batch"`
	Workers int               `toml:"workers"`
}

type action struct {
	*connector
	method  string
	path    *lang.Template // nil: nothing after the URL
	headers map[string]*lang.Template
	labels  map[string]*lang.Template
	body    *lang.Template // nil: the result as JSON
	dots    int            // segments of path that are a dot
	breaks  int            // between the lines of body
	most    int
	serial  bool
	varies  bool // a value says where the request goes, or who sends it
	coarse  bool // body has the time of the message in milliseconds, filled up with zeros
	alerts  bool // see CarryAlerts
}

// CarryAlerts implements sink.Notifier. A webhook may reach people, and a database does not.
func (a *action) CarryAlerts() bool {
	a.alerts = a.format.kind == ""
	return a.alerts
}

// record is a part of a request. Only one that is alone in it has its own URL and header.
type record struct {
	id     string
	at     time.Time
	to     *url.URL
	header http.Header
	body   []byte
	alone  bool // it must not share its request
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := actionOptions{Method: http.MethodPost, Batch: c.format.most}
	if !t.Decode(&o) {
		return nil
	}
	a := &action{
		connector: c, method: strings.ToUpper(o.Method), most: o.Batch,
		headers: templates(t, "headers", o.Headers), labels: templates(t, "labels", o.Labels),
		serial: c.format.span > 0 && o.Workers == 0, coarse: coarseTime.MatchString(o.Body),
	}
	if o.Path != "" {
		a.path = t.Template("path", o.Path).As(escape.URL)
		a.dots = len(dotSegment.FindAllString(o.Path, -1))
	}
	switch {
	case o.Body != "":
		a.body = t.Template("body", o.Body).As(c.syntax(o.Headers))
		a.breaks = strings.Count(o.Body, "\n")
	case c.format.lines:
		t.Wrong("body", "expected body with a line in the format of the server, such as "+
			"'temperature,client=${clientid} value=${temp}'")
	}
	if !slices.Contains([]string{
		http.MethodPost, http.MethodPut, http.MethodPatch,
		http.MethodGet, http.MethodDelete,
	}, a.method) {
		t.Wrong("method", "expected POST, PUT, PATCH, GET or DELETE")
	}
	if a.most < 1 || a.most > maxBatch {
		t.Wrong("batch", "expected a number from 1 to %d", maxBatch)
	}
	if len(o.Labels) > 0 && !c.format.labels {
		t.Wrong("labels", "expected labels only with the format loki")
	}
	if a.path != nil || len(a.headers) > 0 {
		if o.Batch > 1 && o.Batch != c.format.most {
			t.Wrong("batch", "expected no batch, because path and headers are for one result")
		}
		a.most = 1
	}
	if c.format.header {
		a.most = 1
	}
	a.varies = sink.Varies(a.path) ||
		slices.ContainsFunc(slices.Collect(maps.Values(a.headers)), sink.Varies)
	return a
}

const maxBatch = 10_000

// syntax returns that of the body of an action with some headers, or nil if nothing tells it.
func (c *connector) syntax(headers map[string]string) *escape.Syntax {
	if c.format.syntax != nil {
		return c.format.syntax
	}
	kind := c.header.Get("Content-Type")
	for name, v := range headers {
		if strings.EqualFold(name, "Content-Type") {
			kind = v
		}
	}
	return escape.For(kind)
}

func templates(t sink.Table, key string, texts map[string]string) map[string]*lang.Template {
	all := make(map[string]*lang.Template, len(texts))
	for name, text := range texts {
		all[name] = t.Template(key, text)
	}
	return all
}

// Most implements sink.Action.
func (a *action) Most() int { return a.most }

// Serial implements sink.Serial.
func (a *action) Serial() bool { return a.serial }

// Make implements sink.Action.
func (a *action) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r := &record{id: m.ID, at: m.Timestamp, to: a.url}
	var err error
	r.body, err = sink.Body(a.body, o)
	if err != nil {
		return nil, err
	}
	if a.format.lines && bytes.Count(r.body, []byte("\n")) > a.breaks && !a.body.HasRaw() {
		return nil, errors.New("a value has a line break, so it would add a line of its own")
	}
	if a.format.header && !bytes.Contains(bytes.TrimSuffix(r.body, newline), newline) {
		return nil, errors.New("expected a line with the names of the columns before the row")
	}
	if a.format.kind == "" && a.most > 1 && !a.isItem(r.body) {
		return nil, errors.New("expected one value of JSON, because a batch is an array of them")
	}
	if a.format.adapt != nil && a.body.Lone() { // an open string or bracket takes in other rows
		r.alone = bytes.ContainsAny(r.body, `"'\{[(`) &&
			(a.format.syntax != escape.JSON || !json.Valid(r.body))
	}
	if a.path != nil {
		if r.to, err = a.locate(o); err != nil {
			return nil, err
		}
	}
	if a.format.lines {
		r.body = stamp(r.body, pointTime(m, a.coarse), r.to.Query().Get("precision"), a.coarse)
	}
	if r.header, err = fill(a.headers, o); err != nil {
		return nil, err
	}
	if a.format.wrap != nil {
		labels, err := fill(a.labels, o)
		if err != nil {
			return nil, err
		}
		if r.body, err = a.format.wrap(m, labels, r.body); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// isItem reports whether a body can stand in an array. Only the template may make several items.
func (a *action) isItem(body []byte) bool {
	if !utf8.Valid(body) { // json.Valid does not look
		return false
	}
	return a.body == nil || json.Valid(body) || !a.body.Lone() && len(bytes.TrimSpace(body)) > 0 &&
		json.Valid(slices.Concat([]byte("["), body, []byte("]")))
}

// Segments that a server may resolve, also after it has decoded the path.
var (
	dotSegment = lazyregexp.New(`(^|/)\.(/|\?|$)`)
	upSegment  = lazyregexp.New(`[/\\]\.\.([/\\;]|$)`)
)

// locate returns the URL for a result.
func (a *action) locate(o lang.Output) (*url.URL, error) {
	text, err := a.path.Append(nil, o)
	if err != nil || len(text) == 0 {
		return a.url, err
	}
	path, _, _ := strings.Cut(string(text), "?")
	query := string(text[len(path):])
	plain, _ := url.PathUnescape(path) // Parse reports it
	if upSegment.MatchString("/"+plain) || len(dotSegment.FindAllString(path, a.dots+1)) > a.dots {
		return nil, fmt.Errorf("the path %.200q leads out of the URL", path)
	}
	if strings.Contains(path, "%2F") { // net/url keeps it only if all else is encoded, too
		path = string(escape.Percent(nil, path, escape.NotInURL))
	}
	to, err := a.url.Parse(strings.TrimSuffix(a.url.EscapedPath(), "/") + "/" +
		strings.TrimPrefix(path, "/") + query)
	if err != nil || to.Host != a.url.Host || to.Scheme != a.url.Scheme {
		return nil, fmt.Errorf("%.200q is no path", text)
	}
	to.RawQuery = cmp.Or(to.RawQuery, a.url.RawQuery)
	return to, nil
}

// fill returns the texts of templates for a result, as the values of a header.
func fill(all map[string]*lang.Template, o lang.Output) (http.Header, error) {
	filled := make(http.Header, len(all))
	for name, t := range all {
		text, err := t.Append(nil, o)
		if err != nil {
			return nil, err
		}
		if bytes.ContainsFunc(text, unicode.IsControl) {
			return nil, fmt.Errorf("the value of %s has a control character", name)
		}
		filled[name] = []string{string(text)}
	}
	return filled, nil
}

// Send implements sink.Action.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	var results sink.Results
	for len(results) < len(all) {
		some := a.together(all[len(results):])
		err := a.post(ctx, some)
		each, ok := errors.AsType[sink.Results](err)
		switch {
		case ok:
		case err == nil:
			each = make(sink.Results, len(some))
		default:
			return results.Then(err)
		}
		results = append(results, each...)
	}
	return results.Err()
}

// together returns the first records, as many as may be in one request.
func (a *action) together(all []sink.Record) []sink.Record {
	for i, r := range all {
		if r.(*record).alone {
			return all[:max(i, 1)]
		}
		if span := a.format.span; span > 0 && r.(*record).at.Sub(all[0].(*record).at).Abs() > span {
			return all[:i]
		}
	}
	return all
}

// post sends one request.
func (a *action) post(ctx context.Context, all []sink.Record) error {
	body, kind := a.request(all)
	first := all[0].(*record)
	req, err := http.NewRequestWithContext(ctx, a.method, first.to.String(), bytes.NewReader(body))
	if err != nil {
		return sink.Permanent(sink.WithoutURL(err))
	}
	maps.Copy(req.Header, a.header)
	if req.Header.Get("Content-Type") == "" {
		req.Header.Set("Content-Type", kind)
	}
	if a.most == 1 {
		req.Header.Set("Idempotency-Key", first.id)
	}
	for name, v := range first.header {
		req.Header.Set(name, v[0])
	}
	got, err := a.Do(req)
	switch {
	case err != nil:
		return err
	case a.alerts && got.Err() != nil && got.Status < http.StatusInternalServerError &&
		got.Status != http.StatusRequestEntityTooLarge:
		return answer{got, a.varies}.mendable()
	case a.format.read == nil:
		return answer{got, a.varies}.judge()
	case got.Status == http.StatusNotFound: // the database or the table is missing
		return answer{got, a.varies}.mendable()
	}
	return a.format.read(answer{got, a.varies}, len(all))
}

// request returns the body for some records, and its media type.
func (a *action) request(all []sink.Record) (body []byte, kind string) {
	f := a.format
	if f.kind == "" && a.most == 1 {
		return all[0].(*record).body, jsonType
	}
	if f.kind == "" { // a webhook that takes several results
		f = array
	}
	body = append(body, f.before...)
	for i, r := range all {
		row, next := r.(*record).body, f.between
		if i == len(all)-1 {
			next = f.after
		}
		if next == "\n" { // an empty line may be a row
			row = bytes.TrimSuffix(row, newline)
		}
		body = append(append(body, row...), next...)
	}
	return body, f.kind
}

var newline = []byte("\n")
