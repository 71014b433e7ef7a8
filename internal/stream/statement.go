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
	Close()
}

// A Compiler compiles a Statement for a tenant, or for "".
type Compiler func(ctx context.Context, tenant, sql, profile string) (Statement, error)

// A StatementError is the error of a Compiler for SQL that has a mistake.
type StatementError struct{ Err error }

// Error implements error.
func (e StatementError) Error() string { return e.Err.Error() }
