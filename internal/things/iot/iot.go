// Package iot has what the device services share with AWS IoT's APIs: errors, names and pages.
package iot

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Call is the context of a request, together with the tenant whose things the request is about.
type Call struct {
	context.Context
	// Tenant is the name of the tenant. It is empty for the things of the broker itself.
	Tenant string
}

// Object is a JSON object that is a response, or a part of one.
type Object map[string]any

// With sets a member unless its value is nil, empty text or 0. A nil Object stays nil.
func (o Object) With(name string, value any) Object {
	if o != nil && value != nil && value != "" && value != int64(0) {
		o[name] = value
	}
	return o
}

// Kind is the name of an exception of AWS IoT, without the suffix Exception.
type Kind string

// The kinds of errors.
const (
	InvalidRequest    Kind = "InvalidRequest"
	MalformedPolicy   Kind = "MalformedPolicy"
	InvalidQuery      Kind = "InvalidQuery"
	BadCertificate    Kind = "CertificateValidation"
	Forbidden         Kind = "Forbidden"
	Unauthorized      Kind = "Unauthorized"
	BadSQL            Kind = "SqlParse"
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
	GatewayTimeout    Kind = "GatewayTimeout"
)

// httpStatuses has the HTTP status of each kind whose status is not 400.
var httpStatuses = map[Kind]int{
	Forbidden: http.StatusForbidden, NotFound: http.StatusNotFound, Exists: http.StatusConflict,
	CertificateState: http.StatusNotAcceptable, Conflict: http.StatusConflict,
	VersionConflict: http.StatusConflict, DeleteConflict: http.StatusConflict,
	InvalidTransition: http.StatusConflict, LimitExceeded: http.StatusGone,
	TooLarge: http.StatusRequestEntityTooLarge, BadEncoding: http.StatusUnsupportedMediaType,
	Unauthorized: http.StatusUnauthorized, Throttling: http.StatusTooManyRequests,
	Internal: http.StatusInternalServerError, Unavailable: http.StatusServiceUnavailable,
	VersionsExceeded: http.StatusConflict, GatewayTimeout: http.StatusGatewayTimeout,
}

// Status returns the HTTP status.
func (k Kind) Status() int {
	if status, ok := httpStatuses[k]; ok {
		return status
	}
	return http.StatusBadRequest
}

// Errorf returns an *Error of this kind.
func (k Kind) Errorf(format string, args ...any) error {
	return &Error{Kind: k, Message: fmt.Sprintf(format, args...)}
}

// Error is an error whose message may be shown to the caller.
type Error struct {
	// Kind selects the HTTP status and the exception's name in the response.
	Kind Kind
	// Message is the text for the caller.
	Message string
	// Details has further members for the JSON object of the error response. It may be nil.
	Details Object `json:",omitempty"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// ErrorOf converts an error to the form that callers see. An error that is no *Error comes from the
// store. Its text is replaced, because it may name nodes and files.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Kind: Unavailable, Message: "the store is full or overloaded, or a shard has " +
		"no quorum: try again. If this was a change, it may have taken effect"}
}

// FirstError keeps the first error of several steps that must all run, even after one has failed.
// Unlike errors.Join, it keeps one error as it is, so that a caller gets one kind and one message.
// The zero value has no error.
type FirstError struct {
	// err is the first error that was added, or nil.
	err error
}

// Add keeps err unless there is an error already. err may be nil.
func (f *FirstError) Add(err error) {
	if f.err == nil {
		f.err = err
	}
}

// Err returns the first error that was added, or nil.
func (f *FirstError) Err() error { return f.err }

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

// Resource is the reverse of ARN, for any partition, region and account. It returns text that is no
// ARN unchanged.
func Resource(arn string) string {
	if p := strings.SplitN(arn, ":", 6); len(p) == 6 && p[0] == "arn" && p[2] == "iot" {
		return p[5]
	}
	return arn
}

// A NameRule defines the valid names for one kind of resource.
type NameRule struct {
	// Field is the name of the parameter, for error messages.
	Field string
	// Punctuation has the characters that are allowed besides ASCII letters and digits.
	Punctuation string
	// MaxLength is the length of the longest name, in bytes.
	MaxLength int
}

// The rules for the names of each kind of resource.
var (
	ThingName    = NameRule{"thingName", ":_-", 128}
	TypeName     = NameRule{"thingTypeName", ":_-", 128}
	GroupName    = NameRule{"thingGroupName", ":_-", 128}
	ShadowName   = NameRule{"shadowName", "$:_-", 64}
	PolicyName   = NameRule{"policyName", "+=,.@_-", 128}
	JobID        = NameRule{"jobId", "_-", 64}
	TemplateName = NameRule{"templateName", "_-", 36}
)

// Valid reports whether a name follows the rule.
func (n NameRule) Valid(name string) bool {
	for i := range len(name) {
		c := name[i]
		isLetter := c|0x20 >= 'a' && c|0x20 <= 'z'
		isDigit := c >= '0' && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(n.Punctuation, c) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= n.MaxLength
}

// Check returns an InvalidRequest error unless the name follows the rule.
func (n NameRule) Check(name string) error {
	if n.Valid(name) {
		return nil
	}
	return InvalidRequest.Errorf("%s: expected 1 to %d letters, digits and %s, not %.140q", n.Field,
		n.MaxLength, n.Punctuation, name)
}

// MaxPage is the highest number of items in one response.
const MaxPage = 250

// Page has the paging parameters of a list. An operation of AWS uses either NextToken and
// MaxResults, or Marker and PageSize.
type Page struct {
	// NextToken is the token from the previous page. It is empty for the first page.
	NextToken string `json:"nextToken"`
	// MaxResults is the highest number of items in the page. Zero means MaxPage.
	MaxResults int `json:"maxResults"`
	// Marker is another name for NextToken.
	Marker string `json:"marker"`
	// PageSize is another name for MaxResults.
	PageSize int `json:"pageSize"`
}

// Size returns how many items a page has at most.
func (p *Page) Size() int {
	if n := max(p.MaxResults, p.PageSize); n > 0 {
		return min(n, MaxPage)
	}
	return MaxPage
}

// Map returns the results of fn for all items. The result is never nil.
func Map[T, U any](all []T, fn func(T) U) []U {
	out := make([]U, len(all))
	for i := range all {
		out[i] = fn(all[i])
	}
	return out
}
