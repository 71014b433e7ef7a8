// Package http is the auth.Backend that asks a web server about each client (a webhook).
//
// A request carries the configured fields, as JSON, as a form, or in the query of a GET. The answer
// is a JSON object. Its member result is "allow", "deny" or "ignore". It may also have groups,
// client_attrs, acl, is_superuser and expire_at. With Options.StatusOnly, the answer is the status
// code alone. Every other response is an error, also a redirect, and the client is refused.
//
// The backend does not cache answers; auth.Remote does that. All goroutines belong to net/http.
//
//	b, err := http.New(http.Options{URL: "https://example.com/mqtt/auth"})
package http
