// Package iot has what the device services share with AWS IoT's APIs: errors, names and pages.
package iot

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Call is the context of a request, and the tenant whose things it is about.
type Call struct {
	context.Context
	Tenant string
}

// Object is a response, or a part of one.
type Object map[string]any

// With sets a member unless its value is nil, empty text or 0. A nil Object stays nil.
func (o Object) With(name string, value any) Object {
	if o != nil && value != nil && value != "" && value != int64(0) {
		o[name] = value
	}
	return o
}

// Kind is the name of an exception, without the suffix Exception.
type Kind string

// The kinds.
const (
	InvalidRequest    Kind = "InvalidRequest"
	MalformedPolicy   Kind = "MalformedPolicy"
	InvalidQuery      Kind = "InvalidQuery"
	BadCertificate    Kind = "CertificateValidation"
	Forbidden         Kind = "Forbidden"
	NotFound          Kind = "ResourceNotFound"
	CertificateState  Kind = "CertificateState"
	Exists            Kind = "ResourceAlreadyExists"
	Conflict          Kind = "Conflict"
	VersionConflict   Kind = "VersionConflict"
	DeleteConflict    Kind = "DeleteConflict"
	InvalidTransition Kind = "InvalidStateTransition"
	LimitExceeded     Kind = "LimitExceeded"
	VersionsExceeded  Kind = "VersionsLimitExceeded"
	UnknownOperation  Kind = "UnknownOperation"
	BadToken          Kind = "InvalidCertificateOwnershipToken"
	TooLarge          Kind = "RequestEntityTooLarge"
	BadEncoding       Kind = "UnsupportedDocumentEncoding"
	Throttling        Kind = "Throttling"
	Internal          Kind = "InternalFailure"
	Unavailable       Kind = "ServiceUnavailable"
)

var statuses = map[Kind]int{
	Forbidden: http.StatusForbidden, NotFound: http.StatusNotFound, Exists: http.StatusConflict,
	CertificateState: http.StatusNotAcceptable, Conflict: http.StatusConflict,
	VersionConflict: http.StatusConflict, DeleteConflict: http.StatusConflict,
	InvalidTransition: http.StatusConflict, LimitExceeded: http.StatusGone,
	TooLarge: http.StatusRequestEntityTooLarge, BadEncoding: http.StatusUnsupportedMediaType,
	Throttling: http.StatusTooManyRequests, Internal: http.StatusInternalServerError,
	Unavailable: http.StatusServiceUnavailable, VersionsExceeded: http.StatusConflict,
}

// Status returns the HTTP status.
func (k Kind) Status() int {
	if status, ok := statuses[k]; ok {
		return status
	}
	return http.StatusBadRequest
}

// Errorf returns an *Error of this kind.
func (k Kind) Errorf(format string, args ...any) error {
	return &Error{Kind: k, Message: fmt.Sprintf(format, args...)}
}

// Error is a refusal that the caller may read.
type Error struct {
	Kind    Kind
	Message string
	Details Object `json:",omitempty"` // further members of the response
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// ErrorOf returns an error as callers see it. Any other error is about the store, and may name
// nodes and files.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Kind: Unavailable, Message: "the store is full or overloaded, or a shard has " +
		"no quorum: try again. If this was a change, it may have taken effect"}
}

// Is reports whether err is of a kind.
func Is(err error, k Kind) bool { return err != nil && ErrorOf(err).Kind == k }

// Missing returns the error for a resource that does not exist.
func Missing(kind, name string) error {
	return NotFound.Errorf("there is no %s %.128q", kind, name)
}

// CheckVersion returns an error if a request expects another version. expected may be nil.
func CheckVersion(expected *int64, found int64) error {
	if expected != nil && *expected != found {
		return VersionConflict.Errorf("expected the version %d, but it is %d", *expected, found)
	}
	return nil
}

// ARN returns the ARN of a resource, such as thing/lamp. Region and account have no meaning.
func ARN(resource string) string { return "arn:aws:iot:us-east-1:000000000000:" + resource }

// Resource is the reverse of ARN, for any partition, region and account. It returns other text as
// it is.
func Resource(arn string) string {
	if p := strings.SplitN(arn, ":", 6); len(p) == 6 && p[0] == "arn" && p[2] == "iot" {
		return p[5]
	}
	return arn
}

// Names says which names a kind of resource may have: letters, digits and some others.
type Names struct {
	Field, Others string
	Max           int
}

// The names of the resources.
var (
	ThingName    = Names{"thingName", ":_-", 128}
	TypeName     = Names{"thingTypeName", ":_-", 128}
	GroupName    = Names{"thingGroupName", ":_-", 128}
	ShadowName   = Names{"shadowName", "$:_-", 64}
	PolicyName   = Names{"policyName", "+=,.@_-", 128}
	JobID        = Names{"jobId", "_-", 64}
	TemplateName = Names{"templateName", "_-", 36}
)

// Valid reports whether a resource may have a name.
func (n Names) Valid(name string) bool {
	for i := range len(name) {
		c := name[i]
		if (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') &&
			strings.IndexByte(n.Others, c) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= n.Max
}

// Check is Valid with an error.
func (n Names) Check(name string) error {
	if n.Valid(name) {
		return nil
	}
	return InvalidRequest.Errorf("%s: expected 1 to %d letters, digits and %s, not %.140q", n.Field,
		n.Max, n.Others, name)
}

// MaxPage is the most items in one response.
const MaxPage = 250

// Page are the parameters of a list. Operations use one of the two pairs.
type Page struct {
	NextToken  string `json:"nextToken"`
	MaxResults int    `json:"maxResults"`
	Marker     string `json:"marker"`
	PageSize   int    `json:"pageSize"`
}

// Size returns how many items a page has at most.
func (p *Page) Size() int {
	if n := max(p.MaxResults, p.PageSize); n > 0 {
		return min(n, MaxPage)
	}
	return MaxPage
}

// Map returns fn of each item, and never nil.
func Map[T, U any](all []T, fn func(T) U) []U {
	out := make([]U, len(all))
	for i := range all {
		out[i] = fn(all[i])
	}
	return out
}
