package awsiot

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// refusal is an error response.
type refusal struct {
	// side and operation say who has refused what.
	side, operation string
	// status is the HTTP status, and code the type of the error, such as ThrottlingException.
	status int
	code   string
	// body is the response, whose member "message" is the server's explanation.
	body object
	// retryAfter is the pause that the server has asked for, or zero.
	retryAfter time.Duration
}

func (r *refusal) Error() string {
	return fmt.Sprintf("%s refuses %s with %d %.60s: %.500s", r.side, r.operation, r.status, r.code,
		cmp.Or(r.body.text("message"), r.body.text("Message"), "it gives no reason"))
}

func (r *refusal) isThrottling() bool {
	return r.status == http.StatusTooManyRequests || strings.HasPrefix(r.code, "Throttling") ||
		strings.HasPrefix(r.code, "TooManyRequests")
}

// newRefusal reads an error response.
func newRefusal(side, operation string, response *http.Response, body []byte) *refusal {
	r := &refusal{side: side, operation: operation, status: response.StatusCode}
	// A proxy may answer with something else than JSON, and then the status must do.
	_ = json.Unmarshal(body, &r.body)
	// The type has the form [NAMESPACE#]CODE[:URL].
	errorType := cmp.Or(response.Header.Get("X-Amzn-Errortype"), r.body.text("__type"))
	errorType, _, _ = strings.Cut(errorType, ":")
	r.code = errorType[strings.IndexByte(errorType, '#')+1:]
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
	r.retryAfter = min(time.Duration(seconds)*time.Second, time.Minute)
	return r
}

// isAboutObject reports whether the refusal concerns one object, so that others can be copied. An
// error without a type does not come from the API, but for example from a wrong URL.
func (r *refusal) isAboutObject() bool {
	return r.status >= http.StatusBadRequest && r.status < http.StatusInternalServerError &&
		r.status != http.StatusUnauthorized && r.status != http.StatusForbidden &&
		!r.isThrottling() && r.code != "" && r.code != "UnknownOperationException"
}

// isMissing reports whether an error says that an object does not exist.
func isMissing(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	if !ok {
		return false
	}
	// AWS answers so for a topic rule that does not exist.
	isUnknownRule := r.operation == getTopicRule.name && r.code == "UnauthorizedException"
	return isUnknownRule || r.code == "ResourceNotFoundException"
}
