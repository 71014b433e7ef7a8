// Package sink defines what flows put their results into: databases, message queues, web servers
// and files. Each package below it has one kind of target, with its library.
//
// A file with flows has a table for each connector. A [Kind] makes a Connector of it, and the
// Connector makes an Action of each action that uses it. This does not connect to the target. So
// "unio flow check" does the same as the broker at its start.
package sink

import (
	"context"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
)

// Table is a table of a file with flows. It collects mistakes, with their lines. After a mistake
// the file is not used, so what a table has given then counts for nothing.
type Table interface {
	// Decode sets the fields of a struct, by their toml tags. It returns false after a mistake.
	Decode(to any) bool
	// Wrong reports a mistake in the value of a key.
	Wrong(key, format string, a ...any)
	// Template reads a text with placeholders for the results of the flow.
	Template(key, text string) *lang.Template
	// Text returns the value of a key; "" if there is none.
	Text(key string) string
	// Uses reports whether the connector may read the file that a key names. If the contents of the
	// file change, a reload of the configuration starts the flows anew.
	Uses(key, path string) bool
	// Secret returns a secret such as "password": from the file that password_file names, or from
	// the variable that password_env names. A confined connector has it in the key itself.
	Secret(key string) string
	// Hide keeps a text out of the errors that operators see. Secret does so, too.
	Hide(secret string)
	// Reach says where the connector may connect.
	Reach() Reach
}

// NoFiles is the mistake of a confined connector that names a file.
const NoFiles = "only a connector in flow_file may use files on the broker's host"

// Body returns the text of a template for a result. Without a template it is the result as JSON.
func Body(t *lang.Template, o lang.Output) ([]byte, error) {
	if t == nil {
		return o.AppendJSON(nil)
	}
	return t.Append(nil, o)
}

// Kind makes a Connector of the options in its table.
type Kind func(t Table) Connector

// Connector is a target, such as a database. Several actions may use it at the same time.
type Connector interface {
	// Action makes an action of the options in its table.
	Action(t Table) Action
	// Close ends all connections.
	Close()
}

// Action puts results into a target. Several goroutines use it.
type Action interface {
	// Make returns what the target gets for a result. It must not keep the result. An error is
	// about this result, so it is always permanent.
	Make(m *lang.Message, o lang.Output) (Record, error)
	// Most is how many records Send takes at once.
	Most() int
	// Send puts records into the target, in their order. It returns nil when the target has all of
	// them, and would not lose them. If it has only some, the error is [Results] or [Partial].
	// Any other error counts for all records.
	Send(ctx context.Context, all []Record) error
}

// Caller is a Connector that can post JSON, for the hook of a validation.
type Caller interface {
	Call(ctx context.Context, body []byte) (Answer, error)
}

// Serial is an Action whose target may need all messages in order. Then one worker sends them.
type Serial interface{ Serial() bool }

// A Gatherer is an Action that makes one message of all records that come within some time.
type Gatherer interface {
	// GatherTime returns how long the next message waits for further records.
	GatherTime() time.Duration
}

// Record is what an Action makes of a result, and puts into its target.
type Record any
