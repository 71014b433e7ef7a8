package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/admin/client"
)

// remoteAPI is a running broker: its admin listener, or a listener with protocol http_api.
type remoteAPI struct {
	url          string
	socket       string
	key          string
	login        string
	passwordFile string
	caFile       string
}

const remoteTimeout = 30 * time.Second

// addFlags adds the flags that name a broker.
func (a *remoteAPI) addFlags(fs *pflag.FlagSet) {
	fs.StringVar(&a.url, "url", "",
		"query the broker whose HTTP API has this `URL`, such as http://127.0.0.1:8080")
	fs.StringVar(&a.socket, "socket", "", "ask the broker at the admin socket `PATH`")
	fs.StringVar(&a.key, "key", "", "the API `KEY`, if the URL is that of an admin listener")
	fs.StringVar(&a.login, "login", "", "the user `NAME` to authenticate as")
	fs.StringVar(&a.passwordFile, "password-file", "",
		"a `FILE` with the password, - for standard input; by default the environment variable "+
			"UNIO_PASSWORD")
	fs.StringVar(&a.caFile, "cafile", "",
		"a `FILE` with the CA certificates for the broker; the system's by default")
}

// named reports whether the flags name a broker.
func (a *remoteAPI) named() bool { return a.url != "" || a.socket != "" }

// get decodes the answer for a path below /api/v1 into v.
func (a *remoteAPI) get(ctx context.Context, path string, query url.Values, v any) error {
	o := client.Options{URL: a.url, Socket: a.socket, CAFile: a.caFile, Key: a.key}
	if a.login != "" {
		password, err := a.password()
		if err != nil {
			return err
		}
		o.Login = url.UserPassword(a.login, password)
	}
	c, err := client.New(o)
	switch {
	case errors.Is(err, client.ErrURL):
		return errors.New(
			"expected --url to be http://HOST:PORT or https://HOST:PORT, without a login")
	case err != nil && a.socket == "" && a.url != "":
		return fmt.Errorf("--cafile: %w", err)
	case err != nil:
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	err = c.Do(ctx, http.MethodGet, path, query, nil, v)
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Code == "" {
		return fmt.Errorf("%s responded %d %s: %s",
			a.url, p.Status, http.StatusText(p.Status), refusalOf(p.Body))
	}
	return err
}

// password returns the password without the end of the line.
func (a *remoteAPI) password() (string, error) {
	var text []byte
	var err error
	switch a.passwordFile {
	case "":
		return os.Getenv("UNIO_PASSWORD"), nil
	case "-":
		text, err = io.ReadAll(os.Stdin)
	default:
		text, err = os.ReadFile(a.passwordFile)
	}
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// refusalOf returns the error text of an answer whose status is not 200.
func refusalOf(body []byte) string {
	var e struct {
		Error string `json:"error"`
	}
	_ = json.Unmarshal(body, &e) // it may be plain text
	const most = 500
	return strings.TrimSpace(cmp.Or(e.Error, string(body[:min(len(body), most)])))
}
