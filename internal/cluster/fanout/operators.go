package fanout

import (
	"context"
	"log/slog"
)

// Operators knows on whose behalf a request is sent. admin.API is one. An operator is a pointer to
// something that survives as JSON.
type Operators interface {
	// NewOperator returns an empty operator, which stands for the node itself.
	NewOperator() any
	// OperatorOf returns the operator that WithOperator has put into a context.
	OperatorOf(ctx context.Context) any
	WithOperator(ctx context.Context, operator any) context.Context
	// TenantOf returns the tenant to which the operator of a context is confined, or "".
	TenantOf(ctx context.Context) string
	// Panicked reports a panic while something was being answered.
	Panicked(what string, value any)
}

// noOperators is for nodes without an admin API.
type noOperators struct{}

func (noOperators) NewOperator() any                { return new(struct{}) }
func (noOperators) OperatorOf(context.Context) any  { return nil }
func (noOperators) TenantOf(context.Context) string { return "" }

func (noOperators) WithOperator(ctx context.Context, _ any) context.Context { return ctx }

func (noOperators) Panicked(what string, value any) {
	slog.Error("panic while answering", slog.String("request", what), slog.Any("value", value))
}
