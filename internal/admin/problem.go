package admin

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/problem"
)

// Problem is an error as the API sends it.
type Problem = problem.Problem

// NewProblem returns an error for the one who asked.
func NewProblem(status int, code, detail string) *Problem {
	return problem.New(status, code, detail)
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
		if len(errs) >= maxErrors { // huma stops counting there.
			p.Detail += fmt.Sprintf(" (only the first %d errors are listed)", maxErrors)
		}
		return p
	}
})

// An answer lists at most maxErrors errors of a request, each with maxQuoted bytes of it. huma
// bounds only those of its own validation, and not those that a handler returns.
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

// Disagreement returns the problem for a change that a cluster has not agreed on, and nil for all
// other errors.
func Disagreement(err error) error {
	if errors.Is(err, files.ErrTooFew) || errors.Is(err, files.ErrUncertain) ||
		errors.Is(err, files.ErrBusy) {
		return NewProblem(http.StatusServiceUnavailable, "no_agreement", err.Error())
	}
	return nil
}
