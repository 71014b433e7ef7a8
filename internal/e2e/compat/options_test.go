//go:build e2e

package compat

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

// listOptions is a program that prints the options of the version with which it is compiled.
const listOptions = `package main

import (
	"encoding/json"
	"os"

	"github.com/uniomq/unio/config"
)

func main() { json.NewEncoder(os.Stdout).Encode(config.Options()) }
`

// options returns the options of a version. It relies on config.Option having the same fields, and
// the same numbers for kinds, scopes and states, in all versions.
func (v *version) options(t *testing.T) []config.Option {
	t.Helper()
	if v == current() {
		return config.Options()
	}
	return decode[[]config.Option](t, v.derive(t, "options", func() string {
		program := filepath.Join(t.TempDir(), "main.go")
		write(t, program, listOptions)
		return run(t, v.goCommand("run", program))
	}))[0]
}

// has reports whether an option works in a version.
func (v *version) has(t *testing.T, option string) bool {
	t.Helper()
	for _, o := range v.options(t) {
		if o.Name == option {
			return o.State == config.Available
		}
	}
	return false
}

func describeOptions(t *testing.T, v, _ *version, _ facts) facts {
	f := facts{}
	for _, o := range v.options(t) {
		if o.State == config.Refused {
			continue
		}
		for _, name := range append([]string{o.Name}, o.Aliases...) {
			f.has(name)
			if o.State == config.Available {
				describeOption(f, name, o)
			}
		}
	}
	return f
}

func describeOption(f facts, name string, o config.Option) {
	f.has(name + " effect")
	f.is(name+" kind", fixed, [...]string{
		config.Bool: "bool", config.Number: "number", config.Text: "text", config.Word: "word",
		config.Duration: "duration", config.Fields: "fields",
	}[o.Kind])
	f.set(name+" scope", mayGrow, strings.Split(o.Scope.String(), " or "))
	f.set(name+" words", mayGrow, o.Words)
	lowest, highest := math.Inf(-1), math.Inf(1)
	if o.Kind == config.Number {
		f.is(name+" unit", fixed, o.Unit)
		if highest = float64(o.Max); !o.Lowest {
			lowest = float64(o.Min)
		}
	}
	f.is(name+" minimum", mayFall, lowest)
	f.is(name+" maximum", mayRise, highest)
	if o.Repeated {
		f.has(name + " when repeated")
	}
	if !o.Fixed {
		f.has(name + " after a reload")
	}
	// A higher limit admits all that the lower one did. But 0 and -1 mean that there is no limit.
	if strings.HasPrefix(o.Name, "max_") && o.Default != "0" && o.Default != "-1" {
		f.is(name+" default", mayRise, o.Default)
	} else {
		f.is(name+" default", fixed, o.Default)
	}
}
