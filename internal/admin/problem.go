package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/files"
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

// NewProblem returns an error for the one who asked.
func NewProblem(status int, code, detail string) *Problem {
	return &Problem{Title: http.StatusText(status), Status: status, Code: code, Detail: detail}
}

// NotFound returns the error for something that does not exist.
func NotFound(code, detail string) *Problem { return NewProblem(http.StatusNotFound, code, detail) }

// Invalid returns the error for a wrong value in a field.
func Invalid(field, detail string) *Problem {
	return NewProblem(http.StatusUnprocessableEntity, "invalid", detail).WithField(field)
}

// codes are the codes of errors that the checks of a request find.
var codes = map[int]string{
	http.StatusBadRequest:            "bad_request",
	http.StatusRequestTimeout:        "timeout",
	http.StatusRequestEntityTooLarge: "too_large",
	http.StatusUnsupportedMediaType:  "not_json",
	http.StatusUnprocessableEntity:   "invalid",
	http.StatusInternalServerError:   "internal",
}

// prepareHuma sets what are variables of package huma: that it answers with Problems, and that no
// list is null.
var prepareHuma = sync.OnceFunc(func() {
	huma.DefaultArrayNullable = false
	huma.NewError = func(status int, detail string, errs ...error) huma.StatusError {
		code := codes[status]
		if code == "" {
			code = "error"
		}
		p := NewProblem(status, code, detail)
		for _, err := range errs[:min(len(errs), maxErrors)] {
			if err != nil {
				p.Errors = append(p.Errors, detailOf(err))
			}
		}
		if len(p.Errors) > 0 {
			p.Field = p.Errors[0].Location
			p.Detail += ": " + p.Errors[0].Message
		}
		if len(errs) > maxErrors {
			p.Detail += fmt.Sprintf(" (%d more errors are not listed)", len(errs)-maxErrors)
		}
		return p
	}
})

// An answer lists at most maxErrors errors of a request, each with maxQuoted bytes of it. huma
// would repeat a whole object for each of its unknown members.
const (
	maxErrors = 100
	maxQuoted = 1024
)

// detailOf returns an error that huma has found, as the answer lists it.
func detailOf(err error) *huma.ErrorDetail {
	detail := huma.ErrorDetail{}
	if d, ok := err.(huma.ErrorDetailer); ok {
		detail = *d.ErrorDetail()
	} else {
		detail.Message = err.Error()
	}
	detail.Message = clip.Middle(detail.Message, maxQuoted)
	detail.Location = clip.Middle(detail.Location, maxQuoted)
	if sizeOf(reflect.ValueOf(detail.Value), maxQuoted) > maxQuoted {
		detail.Value = nil
	}
	return &detail
}

// Write answers with the problem, for requests that do not reach an operation.
func (p *Problem) Write(w http.ResponseWriter) {
	h := w.Header()
	maps.Copy(h, p.headers)
	h.Set("Content-Type", p.ContentType(""))
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // fails if the client has disconnected
}

// Disagreement returns the problem for a change that a cluster has not agreed on, and nil for all
// other errors.
func Disagreement(err error) error {
	if errors.Is(err, files.ErrTooFew) || errors.Is(err, files.ErrUncertain) ||
		errors.Is(err, files.ErrOlder) || errors.Is(err, files.ErrBusy) {
		return NewProblem(http.StatusServiceUnavailable, "no_agreement", err.Error())
	}
	return nil
}
