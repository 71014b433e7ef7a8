package api

import (
	"bytes"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const jsonLines = "application/x-ndjson"

// Line is a message of a stream, or one result of a statement for it.
type Line struct {
	Offset string `json:"offset"`
	Time   string `json:"time"`
	Topic  string `json:"topic"`
	Client string `json:"client,omitempty"`
	User   string `json:"user,omitempty"`
	*Content
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"` // This says why the statement has failed.
}

// Content is the part of a Line that a statement replaces.
type Content struct {
	Payload  string `json:"payload"`
	Encoding string `json:"encoding"` // It is text or base64.
	QoS      byte   `json:"qos"`
	Retain   bool   `json:"retain"`

	ContentType    string      `json:"content_type,omitempty"`
	ResponseTopic  string      `json:"response_topic,omitempty"`
	Correlation    []byte      `json:"correlation_data,omitempty"`
	UserProperties [][2]string `json:"user_properties,omitempty"`
}

// timeLayout is RFC 3339 with exactly three digits of the second, so that the texts sort by time.
const timeLayout = "2006-01-02T15:04:05.000Z"

func newLine(mount string, e *stream.Entry) Line {
	return Line{
		Offset: e.Offset.String(), Time: time.UnixMilli(e.Time).UTC().Format(timeLayout),
		Topic: strings.TrimPrefix(e.Message.Topic, mount), Client: e.Message.ClientID,
		User: e.Message.Username,
	}
}

func (l *Line) setContent(m *store.Message) {
	c := &Content{Payload: string(m.Payload), Encoding: "text", QoS: m.QoS, Retain: m.Retain}
	if !utf8.Valid(m.Payload) || bytes.IndexByte(m.Payload, 0) >= 0 {
		c.Payload, c.Encoding = base64.StdEncoding.EncodeToString(m.Payload), "base64"
	}
	var p mqtt.Properties
	if len(m.Properties) > 0 && p.DecodeForwarded(m.Properties) == nil {
		c.ContentType, c.ResponseTopic = string(p.ContentType), string(p.ResponseTopic)
		c.Correlation = p.CorrelationData
		for _, u := range p.User {
			c.UserProperties = append(c.UserProperties, [2]string{string(u.Name), string(u.Value)})
		}
	}
	l.Content = c
}

// setResult sets the result of a statement. One that is not JSON becomes a string.
func (l *Line) setResult(text string) {
	l.Result = json.RawMessage(text)
	if !json.Valid(l.Result) {
		l.Result, _ = json.Marshal(text) // Each string can be encoded.
	}
}

// lines is the text of a page.
type lines struct {
	buffer bytes.Buffer
	count  int
	json   *json.Encoder // Either this or csv is set.
	csv    *csv.Writer
}

func newLines(format string, isFirst, hasResults bool) *lines {
	t := new(lines)
	if format != "csv" {
		t.json = json.NewEncoder(&t.buffer)
		t.json.SetEscapeHTML(false)
		return t
	}
	t.csv = csv.NewWriter(&t.buffer)
	header := []string{"time", "topic", "payload", "encoding", "qos", "retain"}
	if hasResults {
		header = []string{"time", "topic", "result", "error"}
	}
	if isFirst {
		t.write(append(header, "client", "user", "offset"))
	}
	return t
}

func (t *lines) contentType() string {
	if t.csv != nil {
		return "text/csv; charset=utf-8"
	}
	return jsonLines
}

func (t *lines) size() int { return t.buffer.Len() }

func (t *lines) bytes() []byte { return t.buffer.Bytes() }

func (t *lines) add(l *Line) {
	t.count++
	if t.csv == nil {
		_ = t.json.Encode(l) // The result is valid JSON, and a buffer does not fail.
		return
	}
	row := []string{l.Time, cell(l.Topic)}
	if c := l.Content; c != nil {
		row = append(row, cell(c.Payload), c.Encoding, strconv.Itoa(int(c.QoS)),
			strconv.FormatBool(c.Retain))
	} else {
		row = append(row, cell(string(l.Result)), cell(l.Error))
	}
	t.write(append(row, cell(l.Client), cell(l.User), l.Offset))
}

func (t *lines) write(row []string) {
	_ = t.csv.Write(row) // A buffer does not fail.
	t.csv.Flush()
}

var plainNumber = lazyregexp.New(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$`)

// cell returns a text so that a spreadsheet does not take it for a formula: with an apostrophe
// before it, if necessary. A number stays as it is.
func cell(text string) string {
	trimmed := strings.TrimLeft(text, " \t\r\n")
	if trimmed != "" && strings.ContainsRune("=+-@", rune(trimmed[0])) &&
		!plainNumber.MatchString(text) {
		return "'" + text
	}
	return text
}
