// Package problem has the errors of the admin API, which also travel between nodes.
package problem

import (
	"encoding/json"
	"maps"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
)

// Problem is an error as the API sends it (RFC 9457).
type Problem struct {
	Title  string `json:"title" doc:"the meaning of the status"`
	Status int    `json:"status"`
	Code   string `json:"code" doc:"the kind of error, for programs, such as unknown_client"`
	Detail string `json:"detail" doc:"what is wrong, and what to do"`
	Field  string `json:"field,omitempty" doc:"the part of the request that is wrong"`

	Summary string `json:"summary,omitempty" doc:"one sentence, if detail quotes another server"`

	Errors []*huma.ErrorDetail `json:"errors,omitempty" doc:"all errors in the request"`

	headers http.Header
}

// Error implements error.
func (p *Problem) Error() string { return p.Detail }

// GetStatus implements huma.StatusError.
func (p *Problem) GetStatus() int { return p.Status }

// GetHeaders implements huma.HeadersError.
func (p *Problem) GetHeaders() http.Header { return p.headers }

// ContentType implements huma.ContentTypeFilter.
func (*Problem) ContentType(string) string { return "application/problem+json" }

// WithField names the part of the request that is wrong.
func (p *Problem) WithField(field string) *Problem {
	p.Field = field
	return p
}

// WithHeader adds a header to the answer.
func (p *Problem) WithHeader(name, value string) *Problem {
	if p.headers == nil {
		p.headers = http.Header{}
	}
	p.headers.Set(name, value)
	return p
}

// Write answers with the problem, for requests that do not reach an operation.
func (p *Problem) Write(w http.ResponseWriter) {
	h := w.Header()
	maps.Copy(h, p.headers)
	h.Set("Content-Type", p.ContentType(""))
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // fails if the client has disconnected
}

// New returns an error for the one who has sent a request.
func New(status int, code, detail string) *Problem {
	return &Problem{Title: http.StatusText(status), Status: status, Code: code, Detail: detail}
}
