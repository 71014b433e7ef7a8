package admin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/uniomq/unio/internal/lib/jsondepth"
)

// The limits of the JSON in a request. huma needs some hundred bytes for each wrong value, and
// repeats the names above it. So a flat body is as costly as a deep one.
const (
	maxDepth        = 64
	maxTenantValues = 10_000
	maxTenantName   = 1024 // bytes of the name of a member
)

// bufferBody reads the body of a request, and checks its shape before huma parses it. JSON is the
// only format that huma is given.
func bufferBody(ctx huma.Context) *Problem {
	r, _ := humago.Unwrap(ctx)
	if ctx.Operation().RequestBody == nil || r.ContentLength == 0 {
		return nil
	}
	// If that fails, the timeout of the server applies.
	_ = ctx.SetReadDeadline(time.Now().Add(ctx.Operation().BodyReadTimeout))
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return readProblem(err)
	}
	err = jsondepth.Check(body, maxDepth)
	if err == nil && TenantOf(ctx.Context()) != "" {
		err = checkWidth(body)
	}
	if err != nil {
		return Invalid("body", err.Error())
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return nil
}

// readProblem returns the answer for a body that could not be read.
func readProblem(err error) *Problem {
	status, detail := http.StatusBadRequest, "cannot read the request body"
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		status = http.StatusRequestEntityTooLarge
		detail = fmt.Sprintf("the request body is larger than %d bytes", tooLarge.Limit)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		status, detail = http.StatusRequestTimeout, "the request body has not arrived in time"
	}
	return NewProblem(status, codes[status], detail)
}

// checkWidth returns an error if JSON has more values or longer names than a tenant may send.
func checkWidth(body []byte) error {
	values, stringLength := 0, 0
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '"':
			end := endOfString(body, i+1)
			stringLength, i = end-i-1, end
		case ':':
			if stringLength > maxTenantName {
				return fmt.Errorf("a name in the JSON is longer than the limit of %d bytes",
					maxTenantName)
			}
		case ',', '[', '{': // each of these precedes a value
			values++
		}
	}
	if values > maxTenantValues {
		return fmt.Errorf("the JSON has more than the limit of %d values", maxTenantValues)
	}
	return nil
}

// endOfString returns the index of the quote that ends a JSON string, whose text begins at from.
func endOfString(body []byte, from int) int {
	for i := from; i < len(body); i++ {
		switch body[i] {
		case '"':
			return i
		case '\\':
			i++
		}
	}
	return len(body)
}
