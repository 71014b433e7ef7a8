package http

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
)

// An endpoint is a URL of the service, with the fields and headers of its requests. All of them may
// have placeholders.
type endpoint struct {
	path    *auth.Template // the URL up to its query
	query   *auth.Template // with the question mark; may be empty
	fields  []field
	headers []field
}

type field struct {
	name  string
	value *auth.Template
}

// errUnsendable means that a request cannot carry a value of the client as it is.
var errUnsendable = errors.New("a value of the client cannot be sent in a path or a header")

// parseEndpoint returns nil for no text. letters are the placeholders that the URL may have.
func parseEndpoint(text, letters string) (*endpoint, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text) // it refuses a placeholder in the host
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return nil, errors.New("expected a URL https://HOST/PATH, without a placeholder in HOST; " +
			"a password for it has its place in auth_http_header_file")
	}
	e := new(endpoint)
	path, _, _ := strings.Cut(text, "?")
	if e.path, err = auth.ParseNamed(path, letters); err != nil {
		return nil, err
	}
	e.query, err = auth.ParseNamed(text[len(path):], letters)
	return e, err
}

func parseFields(pairs [][2]string, letters string) (fields []field, _ error) {
	for _, pair := range pairs {
		t, err := auth.ParseTemplate(pair[1], letters)
		if err != nil {
			return nil, err
		}
		fields = append(fields, field{pair[0], t})
	}
	return fields, nil
}

func parseHeaders(header http.Header) (headers []field, _ error) {
	for name, values := range header {
		for _, value := range values {
			t, err := auth.ParseNamed(value, loginLetters)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			headers = append(headers, field{name, t})
		}
	}
	return headers, nil
}

// url returns the URL with the escaped values.
func (e *endpoint) url(v auth.Values) (text string, err error) {
	path := e.path.FillEscaped(v, func(value string) string {
		// Servers resolve these as steps in the path, and some do so after they have unescaped it.
		for segment := range strings.SplitSeq(value, "/") {
			if segment == "." || segment == ".." {
				err = errUnsendable
			}
		}
		return strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	})
	return path + e.query.FillEscaped(v, url.QueryEscape), err
}

func (e *endpoint) object(v auth.Values) map[string]any {
	object := map[string]any{}
	for _, f := range e.fields {
		object[f.name] = f.value.Fill(v)
	}
	return object
}

func (e *endpoint) header(v auth.Values) (header http.Header, err error) {
	header = http.Header{}
	for _, h := range e.headers {
		header[h.name] = append(header[h.name], h.value.FillEscaped(v, func(value string) string {
			// HTTP has no escapes in headers, and drops the spaces around a value.
			isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
			if strings.ContainsFunc(value, isControl) || strings.Trim(value, " ") != value {
				err = errUnsendable
			}
			return value
		}))
	}
	return header, err
}
