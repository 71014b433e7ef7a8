package admin

import (
	"embed"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/transport/httpfiles"
	"github.com/uniomq/unio/web"
)

//go:embed page/style.css
var pageFiles embed.FS

// addPages adds what is for browsers and no operation: the web console, and the description of the
// API at /api. Programs get the same description.
func (a *API) addPages() {
	console, err := httpfiles.NewBundle(web.Files(), timeout)
	if err != nil {
		panic(err) // the files are in the program
	}
	a.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if !console.Serve(w, r) {
			NotFound("unknown_path", "there is no "+r.Method+" "+r.URL.Path+"; see /api").Write(w)
		}
	})
	a.addManual()
	// below /api no file of the console can have the same name
	a.mux.HandleFunc("GET /api/style.css", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		http.ServeFileFS(w, r, pageFiles, "page/style.css")
	})
	api := sync.OnceValue(func() *huma.OpenAPI {
		api := a.huma.OpenAPI()
		if a.o.Version != nil {
			api.Info.Version = a.o.Version()
		}
		return api
	})
	for path, write := range map[string]func() ([]byte, error){
		"/openapi.json": func() ([]byte, error) { return json.Marshal(api()) },
		// for programs that do not know 3.1
		"/openapi-3.0.json": func() ([]byte, error) { return api().Downgrade() },
	} {
		text := sync.OnceValues(write)
		a.mux.HandleFunc("GET "+prefix+path, func(w http.ResponseWriter, _ *http.Request) {
			body, err := text()
			if err != nil {
				panic(err) // an operation has a description that is no JSON
			}
			w.Header().Set("Content-Type", "application/openapi+json")
			_, _ = w.Write(body)
		})
	}
	page := sync.OnceValue(func() string { return apiPage(describeAPI(api())) })
	a.mux.HandleFunc("GET /api", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, page()) // fails if the client has disconnected
	})
}

// publishedManual is where the manual is for a program that does not have it.
const publishedManual = "https://github.com/uniomq/unio/tree/main/docs"

// addManual serves the manual. Like the console's files, it needs no login.
func (a *API) addManual() {
	a.mux.HandleFunc("GET /manual", func(w http.ResponseWriter, _ *http.Request) {
		// The mux would send an absolute path, which is wrong behind a proxy with a prefix.
		w.Header().Set("Location", "manual/")
		w.WriteHeader(http.StatusMovedPermanently)
	})
	serve := func(w http.ResponseWriter, r *http.Request) {
		if a.o.Manual == nil || a.o.Manual() == nil {
			http.Redirect(w, r, publishedManual+r.URL.EscapedPath(), http.StatusFound)
			return
		}
		if r.URL.Path == "/search" || r.URL.Path == "/search.json" {
			a.searchBudget.serve(a.o.Manual(), w, r)
			return
		}
		a.o.Manual().ServeHTTP(w, r)
	}
	a.mux.Handle("GET /manual/", http.StripPrefix("/manual", http.HandlerFunc(serve)))
}

// description is what the page /api shows.
type description struct {
	Version string
	Groups  []group
}

type group struct {
	Name       string
	Operations []described
}

type described struct {
	Method, Path, Name, Summary, Description, Scope string
	Fields                                          []field
}

// field is a parameter, or a part of the body.
type field struct {
	In, Name, Type, Doc string
	Required            bool
}

// describeAPI groups the operations by their tags.
func describeAPI(api *huma.OpenAPI) description {
	d := description{Version: api.Info.Version}
	for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
		item := api.Paths[path]
		for _, op := range []*huma.Operation{
			item.Get, item.Post, item.Put, item.Patch, item.Delete,
		} {
			if op == nil {
				continue
			}
			i := slices.IndexFunc(d.Groups, func(g group) bool { return g.Name == op.Tags[0] })
			if i < 0 {
				i = len(d.Groups)
				d.Groups = append(d.Groups, group{Name: op.Tags[0]})
			}
			d.Groups[i].Operations = append(d.Groups[i].Operations, describeOne(api, op))
		}
	}
	slices.SortFunc(d.Groups, func(a, b group) int { return strings.Compare(a.Name, b.Name) })
	return d
}

func describeOne(api *huma.OpenAPI, op *huma.Operation) described {
	scope, _ := op.Extensions["x-scope"].(string)
	out := described{
		Method: op.Method, Path: op.Path, Name: op.OperationID, Summary: op.Summary,
		Description: op.Description, Scope: scope,
	}
	for _, p := range op.Parameters {
		out.Fields = append(out.Fields,
			field{p.In, p.Name, typeOf(p.Schema), firstText(p.Description, p.Schema), p.Required})
	}
	if op.RequestBody == nil || op.RequestBody.Content["application/json"] == nil {
		return out
	}
	body := op.RequestBody.Content["application/json"].Schema
	if body.Ref != "" {
		body = api.Components.Schemas.SchemaFromRef(body.Ref)
	}
	for _, name := range slices.Sorted(maps.Keys(body.Properties)) {
		s := body.Properties[name]
		out.Fields = append(out.Fields, field{
			"body", name, typeOf(s), firstText(s.Description, s),
			slices.Contains(body.Required, name),
		})
	}
	return out
}

// firstText returns the text for a field: its description, or the values that it may have.
func firstText(text string, s *huma.Schema) string {
	if text != "" || s == nil || len(s.Enum) == 0 {
		return text
	}
	var values []string
	for _, v := range s.Enum {
		if word, ok := v.(string); ok {
			values = append(values, word)
		}
	}
	return strings.Join(values, ", ")
}

func typeOf(s *huma.Schema) string {
	switch {
	case s == nil:
		return ""
	case s.Type == "array":
		return "list of " + typeOf(s.Items)
	case s.Format != "":
		return s.Format
	case s.Ref != "":
		return "object"
	}
	return s.Type
}
