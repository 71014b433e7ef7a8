// Package docs has the manual, which the admin listener serves at /manual. Only the command imports
// it, so that a change of a page compiles nothing else again. A program that embeds the broker can
// serve it, too: see unio.Server.Manual.
package docs

import (
	"embed"
	"net/http"

	"github.com/uniomq/unio/internal/admin/manual"
)

//go:embed *.md guides benchmarks/*.md benchmarks/*.svg images search
var files embed.FS

// Handler returns a handler that serves the manual as HTML, with a search. The path "/" is the
// table of contents.
func Handler() http.Handler { return manual.New(files) }
