// Package flowfile reads files with flows, in TOML, and runs the test cases that they contain.
//
//	[connector.db]
//	type = "sql"
//	url = "postgres://unio@localhost/plant"
//
//	[flow.hot]
//	sql = 'SELECT clientid, payload.temp AS temp FROM "plant/#" WHERE temp > 30'
//
//	[[flow.hot.action]]
//	connector = "db"
//	statement = 'INSERT INTO hot (client, temp) VALUES (${clientid}, ${temp})'
//
//	[[case]]
//	topic = "plant/1"
//	payload = '{"temp": 31.5}'
//	want = '{"temp": 31.5}'
package flowfile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// File is a file with flows and test cases.
type File struct {
	Connectors  map[string]sink.Connector
	Flows       map[string]*Flow
	Cases       []*Case
	Uses        []string // other files that the connectors have read
	Secrets     []string // of the connectors, so that errors can be told without them
	Schemas     map[string]*schema.Schema
	Validations []*Validation     // in the order of their names
	Types       map[string]string // of the connectors
	// Warnings are about parts of statements that never have a value or a message.
	Warnings mistake.Errors
}

// Flow is what happens with some messages.
type Flow struct {
	SQL       string
	Statement *lang.Statement
	Mode      *Mode   // nil: the flow has no state
	Source    *Source // nil: the flow gets messages of the broker
	Actions   []*Action
	// Failed gets the messages that a target does not take. nil: the dead letters of the flow
	Failed *Action
	// OnlyNotifies is true if the flow sends nothing but problems, or the names of silent topics,
	// and only to notifiers and webhooks.
	OnlyNotifies bool
	// OnlyWatchesTopics is true for such a flow unless it selects only problems. It needs the
	// topics of its messages, and not their payloads.
	OnlyWatchesTopics bool
}

// NeedsShadows reports whether the statement or a template reads a shadow.
func (f *Flow) NeedsShadows() bool {
	reads := func(a *Action) bool { return a != nil && a.shadows }
	return f.Statement.NeedsShadows() || reads(f.Failed) || slices.ContainsFunc(f.Actions, reads)
}

// Close closes the connectors.
func (f *File) Close() {
	for _, c := range f.Connectors {
		if c != nil {
			c.Close()
		}
	}
}

// document is a file as TOML has it.
type document struct {
	Connectors map[string]toml.Primitive `toml:"connector"`
	Flows      map[string]struct {
		SQL     string           `toml:"sql"`
		Profile string           `toml:"profile"`
		Actions []toml.Primitive `toml:"action"`
		Failed  toml.Primitive   `toml:"error_action"`
		ModeKeys
	} `toml:"flow"`
	Sources     map[string]toml.Primitive `toml:"source"`
	Cases       []*Case                   `toml:"case"`
	Schemas     map[string]toml.Primitive `toml:"schema"`
	Validations map[string]toml.Primitive `toml:"validation"`
	logTables
}

// Letter is the statement of error actions: they get what a target does not take as JSON.
var Letter, _ = lang.Parse("SELECT * FROM '#'", lang.AWS)

// Publish is the kind of connector that actions without one use. It has no options.
const Publish = "publish"

// Parse reads a file. The error is a [mistake.Errors] with all mistakes. kinds are the connectors
// that the file may have, by their types. The caller closes the File.
func Parse(name string, text []byte, kinds map[string]sink.Kind) (*File, error) {
	return new(File).Extend(name, text, kinds, sink.Reach{})
}

// Extend is Parse for a text that may use the connectors and the schemas of this file. This file
// does not change. reach is for the connectors of the text.
func (f *File) Extend(
	name string, text []byte, kinds map[string]sink.Kind, reach sink.Reach,
) (*File, error) {
	return f.ExtendWith(name, text, Options{Kinds: kinds, Reach: reach})
}

// Options say how ExtendWith reads a text.
type Options struct {
	Kinds map[string]sink.Kind
	Reach sink.Reach
	// Quota counts the memory of the statements and templates. It may be nil.
	Quota *lang.Quota
	// AroundConnector must call create, which creates the connector with a name. It may be nil.
	AroundConnector func(name string, create func())
}

// ExtendWith is Extend with further options.
func (f *File) ExtendWith(name string, text []byte, o Options) (*File, error) {
	r := reader{
		name: name, lines: findLines(string(text)), kinds: o.Kinds, base: f, reach: o.Reach,
		quota: o.Quota, aroundConnector: o.AroundConnector,
	}
	if r.aroundConnector == nil {
		r.aroundConnector = func(_ string, create func()) { create() }
	}
	return r.read(text)
}

func (r *reader) read(text []byte) (*File, error) {
	var d document
	meta, err := toml.Decode(string(text), &d)
	if err != nil {
		return nil, mistake.Errors{syntaxMistake(r.name, err)}
	}
	f := &File{
		Connectors: make(map[string]sink.Connector), Flows: make(map[string]*Flow), Cases: d.Cases,
		Schemas: make(map[string]*schema.Schema), Types: make(map[string]string),
		Secrets: slices.Clone(r.base.Secrets),
	}
	r.meta, r.file = &meta, f
	maps.Copy(f.Schemas, r.base.Schemas)
	for id, options := range d.Schemas {
		r.schema(id, options)
	}
	for id, options := range d.Connectors {
		r.aroundConnector(id, func() { r.connector(id, options) })
	}
	for _, id := range slices.Sorted(maps.Keys(d.Validations)) {
		f.Validations = append(f.Validations, r.validation(id, d.Validations[id]))
	}
	for id, fl := range d.Flows {
		table := "flow." + id
		if id == "" || strings.ContainsAny(id, "/+#\x00") {
			r.wrong(r.lines.of(table), "", "expected a name without the characters / + #")
		}
		next := &Flow{SQL: fl.SQL, Statement: r.statement(table, fl.SQL, fl.Profile).Named(id)}
		next.Mode = r.mode(id, fl.ModeKeys, next.Statement)
		f.Flows[id] = next
		for i, options := range fl.Actions {
			next.Actions = append(next.Actions,
				r.action(next, fmt.Sprintf("%s.action#%d", table, i+1), options))
		}
		if meta.IsDefined("flow", id, "error_action") {
			next.Failed = r.action(&Flow{Statement: Letter}, table+".error_action", fl.Failed)
		}
		r.distinct(table, next.Actions)
		if next.Mode != nil {
			r.fitActions(table, next)
		}
		next.noteAlerts()
	}
	for id, options := range d.Sources {
		r.source(id, options)
	}
	r.logs(d.logTables) // ParseLogs returns them.
	r.findLoops()
	r.findSourceLoops()
	r.checkMetrics()
	r.reportUnknown(meta.Undecoded())
	for i, c := range f.Cases {
		r.readCase(f, c, fmt.Sprintf("case#%d", i+1))
	}
	if r.mistakes != nil {
		f.Close()
		r.mistakes.Sort()
		return nil, r.mistakes
	}
	f.Warnings.Sort()
	return f, nil
}

// wrongType finds the parts of the library's message about a value of the wrong type.
var wrongType = lazyregexp.New(`^line (\d+) \(last key "(.*?)"\): (.*)`)

// syntaxMistake returns the mistake in a file that is not TOML, or has a value of the wrong type.
func syntaxMistake(name string, err error) *mistake.Error {
	var e toml.ParseError
	if !errors.As(err, &e) {
		m := &mistake.Error{File: name, Msg: strings.TrimPrefix(err.Error(), "toml: ")}
		if parts := wrongType.FindStringSubmatch(m.Msg); parts != nil {
			m.Line, _ = strconv.Atoi(parts[1]) // they are digits
			m.Option, m.Msg = parts[2], parts[3]
		}
		return m
	}
	return &mistake.Error{File: name, Line: e.Position.Line, Option: e.LastKey, Msg: e.Message}
}

// reader collects the mistakes in a file.
type reader struct {
	name       string
	lines      lines
	meta       *toml.MetaData
	kinds      map[string]sink.Kind
	file, base *File
	reach      sink.Reach
	tables     map[string]bool // tables that have reported their unknown keys themselves
	mistakes   mistake.Errors

	quota           *lang.Quota
	aroundConnector func(name string, create func())
}

func (r *reader) wrong(line int, option, format string, args ...any) {
	r.mistakes = append(r.mistakes, &mistake.Error{
		File: r.name, Line: line, Option: option, Msg: fmt.Sprintf(format, args...),
	})
}

// reportUnknown reports the keys that no table has, each line once.
func (r *reader) reportUnknown(keys []toml.Key) {
	reported := make(map[int]bool)
	for _, m := range r.mistakes {
		reported[m.Line] = true
	}
	linesOf := r.lines.withoutNumbers()
	for _, key := range keys {
		if r.tables[tableNumber.ReplaceAllString(strings.Join(key[:len(key)-1], "."), "")] {
			continue
		}
		name := strings.Join(key, ".")
		lines := linesOf[name]
		if lines == nil {
			lines = []int{r.lines.of(name)}
		}
		for _, line := range lines {
			if !reported[line] {
				reported[line] = true
				r.wrong(line, name, "this is not known here")
			}
		}
	}
}

// statement reads the statement of a table. It returns nil after a mistake.
func (r *reader) statement(table, sql, profile string) *lang.Statement {
	p, err := syntax.ParseProfile(profile)
	if err != nil {
		r.wrong(r.lines.of(table+".profile"), "profile", "%v", err)
		return nil
	}
	if sql == "" {
		r.wrong(r.lines.of(table), "", "expected sql = 'SELECT ...'")
		return nil
	}
	s, err := r.quota.Parse(sql, p)
	if err != nil {
		r.wrongText(table+".sql", err)
		return nil
	}
	for _, doubt := range s.Warnings() {
		r.file.Warnings = append(r.file.Warnings, r.inText(table+".sql", doubt))
	}
	for _, name := range s.Schemas() {
		r.findSchema(table+".sql", name)
	}
	return s
}

// wrongText reports a mistake in a statement or a template, with its line in the file.
func (r *reader) wrongText(key string, err error) {
	r.mistakes = append(r.mistakes, r.inText(key, err))
}

func (r *reader) inText(key string, err error) *mistake.Error {
	m := &mistake.Error{
		File: r.name, Line: r.lines.ofText(key), Option: key[strings.LastIndexByte(key, '.')+1:],
		Msg: err.Error(),
	}
	// nobody sees the lines of a confined text
	if e, ok := errors.AsType[*syntax.Error](err); ok && !r.reach.Confined {
		m.Line, m.Msg = m.Line+e.Line-1, fmt.Sprintf("column %d: %s", e.Column, e.Msg)
	}
	return m
}
