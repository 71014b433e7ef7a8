package sink

import (
	"context"
	"errors"
)

// Product describes the connectors and actions for one kind of server, for forms.
type Product struct {
	Name      string       `json:"name"`
	Type      string       `json:"type" doc:"the connector's key type"`
	Format    string       `json:"format,omitempty" doc:"the connector's key format"`
	Schemes   []string     `json:"-"` // of its URLs, if they tell it from others of the type
	Connector []ProductKey `json:"connector"`
	Action    []ProductKey `json:"action"`
}

// ProductKey is a key of a connector or an action.
type ProductKey struct {
	Key      string `json:"key"`
	Label    string `json:"label"`
	Example  any    `json:"example" doc:"has the type of the key"`
	Required bool   `json:"required,omitempty"`
	Secret   bool   `json:"secret,omitempty" doc:"it cannot be read back"`
	Syntax   string `json:"syntax,omitempty" enum:"pem,sql" doc:"of a text with several lines"`
}

// Required describes a key that must have a value.
func Required(key, label string, example any) ProductKey {
	return ProductKey{Key: key, Label: label, Example: example, Required: true}
}

// Optional describes a key that may be left out.
func Optional(key, label string, example any) ProductKey {
	return ProductKey{Key: key, Label: label, Example: example}
}

// Hidden marks a key as a secret.
func (k ProductKey) Hidden() ProductKey {
	k.Secret = true
	return k
}

// WithSyntax marks a key as a text with several lines.
func (k ProductKey) WithSyntax(syntax string) ProductKey {
	k.Syntax = syntax
	return k
}

// Keys that many products have.
var (
	UsernameKey = Optional("username", "User name", "")
	PasswordKey = Optional("password", "Password", "").Hidden()
	TokenKey    = Optional("token", "Token", "").Hidden()
	TLSKey      = Optional("tls", "Require TLS", false)
	CAKey       = Optional("ca", "CA certificate", "-----BEGIN CERTIFICATE-----").WithSyntax("pem")
	ProxyKey    = Optional("proxy", "Proxy", "socks5://proxy:1080")
)

// BodyKey describes a key for [Body].
func BodyKey(key string) ProductKey {
	return Optional(key, "Body (default: the result as JSON)", "")
}

// A Pinger is a Connector that can try its target without writing to it.
type Pinger interface {
	// Ping reports whether it has also tried the credentials.
	Ping(ctx context.Context) (loggedIn bool, err error)
}

// A TestSender is a Connector that can send a message which says that it is a test.
type TestSender interface {
	SendTest(ctx context.Context) error
}

// ErrNoTestMessage is the error for a target that would take a test message for data.
var ErrNoTestMessage = errors.New("only a webhook, ntfy, Slack and Telegram take a test message")

// A TableCreator is a Connector to a database in which it can create tables.
type TableCreator interface {
	// CreateTable runs one CREATE TABLE statement, and refuses any other.
	CreateTable(ctx context.Context, statement string) error
}
