// Package pins keeps the charts that operators have pinned to the console's Overview.
//
// A pin only names what to draw. The console reads the values from streams, with the rights of the
// operator who looks at them. See ADR 153.
package pins

import (
	"context"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
)

// Document is the name of the document in a cluster, and its key in format.ConsoleTable.
const Document = "pins"

// A Pin is a chart on Overview.
type Pin struct {
	ID     string   `json:"id"`
	Filter string   `json:"filter" doc:"the topic, or a filter whose topics are drawn together"`
	Fields []string `json:"fields,omitempty" doc:"absent without the scope payloads:read"`
}

// content is that of the Document.
type content struct {
	Pins []Pin `json:"pins"` // They are in the order in which they were pinned.
}

var codec = state.JSON[content]{Version: format.Console}

// Options are what the Feature needs of a server.
type Options struct {
	Broker *broker.Broker
	Shared files.Shared
}

// Feature is the part of a server that keeps the pins.
type Feature struct {
	document *state.Document
	current  atomic.Pointer[content]
}

// New returns the Feature of a server.
func New(o Options) *Feature {
	f := new(Feature)
	local := state.Value{Store: o.Broker.Store, Table: format.ConsoleTable, Key: Document}
	f.document = state.New(o.Shared, state.Named(Document), local, f.use)
	f.current.Store(new(content))
	return f
}

// Prepare implements part.Part. No option concerns the pins.
func (*Feature) Prepare(*config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {}}, nil
}

// Start implements part.Part.
func (f *Feature) Start() error {
	text, err := f.document.Read()
	if err != nil {
		return err
	}
	if err := f.use(text); err != nil || len(text) == 0 {
		return err
	}
	_ = f.document.Share() // The broker may have been alone. Otherwise the next change does this.
	return nil
}

// Close implements part.Part.
func (*Feature) Close(context.Context) error { return nil }

// Documents returns the document with the pins.
func (f *Feature) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return f.use(text) },
	}}
}

func (f *Feature) use(text []byte) error {
	c, err := codec.Decode(text)
	if err == nil {
		f.current.Store(c)
	}
	return err
}

// edit changes the pins on all nodes.
func (f *Feature) edit(change func(*content) error) error {
	return state.Edit(f.document, codec, change)
}
