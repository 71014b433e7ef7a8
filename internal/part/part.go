// Package part defines the interface of the parts that a server consists of. Each part follows the
// configuration, starts and ends. A part that needs another part gets it when it is created.
package part

import (
	"context"
	"errors"

	"github.com/uniomq/unio/config"
)

// A Part is one part of a server.
type Part interface {
	// Prepare reads everything that the part needs for a configuration, including files. It does
	// not change anything that is in force. If the configuration or one of its files has a mistake,
	// the error is a config.Errors.
	Prepare(cfg *config.Config) (Prepared, error)
	// Start begins the work of the part. It is called once, after the first Use.
	Start() error
	// Close ends everything that Start has begun and releases everything that Use has taken, even
	// if they were not called. It waits for the part's goroutines. When ctx ends, it stops only the
	// parts of the shutdown that are optional, such as goodbyes to clients. It is called once.
	Close(ctx context.Context) error
}

// Prepared is the result of Prepare. The caller must call either Use or Discard, once. Both may be
// nil.
type Prepared struct {
	// Warnings are about settings that are used, but not as the operator may expect.
	Warnings []config.Warning
	// Restart describes, in one phrase each, the changes of the configuration that need a restart.
	Restart []string

	Use     func() // puts everything in force; it cannot fail
	Discard func() // releases everything
}

// A List is a number of parts in a fixed order, and is itself a Part. Each part may use the parts
// before it.
type List []Part

// Prepare calls Prepare of all parts. If one fails, it discards what the others have prepared.
func (l List) Prepare(cfg *config.Config) (Prepared, error) {
	var all Prepared
	var each []Prepared
	all.Use = func() {
		for _, p := range each {
			call(p.Use)
		}
	}
	all.Discard = func() {
		for _, p := range each {
			call(p.Discard)
		}
	}
	for _, part := range l {
		p, err := part.Prepare(cfg)
		if err != nil {
			all.Discard()
			return Prepared{}, err
		}
		each = append(each, p)
		all.Warnings = append(all.Warnings, p.Warnings...)
		all.Restart = append(all.Restart, p.Restart...)
	}
	return all, nil
}

func call(f func()) {
	if f != nil {
		f()
	}
}

// Start starts the parts in their order. It stops at the first error.
func (l List) Start() error {
	for _, part := range l {
		if err := part.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Close closes all parts, the last one first. It continues after an error.
func (l List) Close(ctx context.Context) error {
	var errs []error
	for i := range l {
		errs = append(errs, l[len(l)-1-i].Close(ctx))
	}
	return errors.Join(errs...)
}

// A Setting is a part that consists only of a function. The function is called with each
// configuration that comes into force.
type Setting func(cfg *config.Config)

// Prepare implements Part.
func (s Setting) Prepare(cfg *config.Config) (Prepared, error) {
	return Prepared{Use: func() { s(cfg) }}, nil
}

// Start implements Part.
func (Setting) Start() error { return nil }

// Close implements Part.
func (Setting) Close(context.Context) error { return nil }

// A Starter is a part that consists only of its Start.
type Starter func() error

// Prepare implements Part.
func (Starter) Prepare(*config.Config) (Prepared, error) { return Prepared{}, nil }

// Start implements Part.
func (s Starter) Start() error { return s() }

// Close implements Part.
func (Starter) Close(context.Context) error { return nil }

// A Closer is a part that consists only of its Close.
type Closer func()

// Prepare implements Part.
func (Closer) Prepare(*config.Config) (Prepared, error) { return Prepared{}, nil }

// Start implements Part.
func (Closer) Start() error { return nil }

// Close implements Part.
func (c Closer) Close(context.Context) error {
	c()
	return nil
}
