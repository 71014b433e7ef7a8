package stream

import (
	"context"

	"github.com/uniomq/unio/store"
)

// A Statement is SQL that a query applies to stored messages. Only one goroutine may use it.
type Statement interface {
	// Results returns what the statement makes of a message, each as JSON. There are none if FROM
	// or WHERE does not take the message. id is the message's id in the statement.
	Results(ctx context.Context, m *store.Message, id string) ([]string, error)
	// NewAggregation returns nil unless the statement has aggregates. If it has, Results must not
	// be called.
	NewAggregation() Aggregation
	Close()
}

// An Aggregation collects messages in the groups of a Statement. Only one goroutine may use it at a
// time, and only while that Statement, or another one of the same tenant, is open.
type Aggregation interface {
	// Filter returns a Selection.Filter that has all messages of the statement.
	Filter() string
	// Add is like Statement.Results. After an error, some or all aggregates lack the message.
	Add(ctx context.Context, m *store.Message, id string) error
	// Size returns about how many bytes the groups take.
	Size() int
	// Skipped returns how many values the aggregates have left out because they are not numbers.
	Skipped() int64
	// Columns returns the names of the values of a row, or nil if a row is one value.
	Columns() []string
	// Rows calls each with the values of each group as JSON, in the order of the keys. The error is
	// that of each or of ctx, or a StatementError.
	Rows(ctx context.Context, newestFirst bool, each func(values []string) error) error
}

// A Compiler compiles a Statement for a tenant, or for "".
type Compiler func(ctx context.Context, tenant, sql, profile string) (Statement, error)

// A StatementError is the error of a Compiler for SQL that has a mistake.
type StatementError struct{ Err error }

// Error implements error.
func (e StatementError) Error() string { return e.Err.Error() }
