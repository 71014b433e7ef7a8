package homeassistant

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/lib/files"
)

// options are those of deploy/home-assistant/config.yaml.
type options struct {
	Logins             []login  `json:"logins"`
	Anonymous          bool     `json:"anonymous"`
	Admins             []string `json:"admins"`
	CertFile           string   `json:"certfile"`
	KeyFile            string   `json:"keyfile"`
	CAFile             string   `json:"cafile"`
	RequireCertificate bool     `json:"require_certificate"`
	Debug              bool     `json:"debug"`
	Customize          struct {
		Active bool   `json:"active"`
		Folder string `json:"folder"`
	} `json:"customize"`
}

func readOptions(path string) (*options, error) {
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return nil, err
	}
	o := &options{CertFile: "fullchain.pem", KeyFile: "privkey.pem"}
	o.Customize.Folder = "mosquitto"
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff"))))
	d.DisallowUnknownFields()
	if err := d.Decode(o); err != nil {
		return nil, err
	}
	for _, s := range append([]string{o.CertFile, o.KeyFile, o.CAFile, o.Customize.Folder},
		o.Admins...) {
		if strings.ContainsAny(s, "\r\n") {
			return nil, fmt.Errorf("expected a name without a line break, not %q", s)
		}
	}
	if o.RequireCertificate && o.CAFile == "" {
		return nil, errors.New("require_certificate needs cafile, the CA of the clients")
	}
	return o, nil
}

func (a *app) configuration(o *options, log io.Writer) []byte {
	var b bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`# Written from the app's options at each start.
user root
log_timestamp_format %%Y-%%m-%%d %%H:%%M:%%S
persistence true
persistence_location %s
max_queued_messages 8192
allow_anonymous %t
password_file %s
auth_http_url %s/auth
auth_http_header_file %s
auth_http_reply status
auth_http_field username %%u
auth_http_field password %%p`,
		a.data(""), o.Anonymous, a.data("passwd"), a.supervisor.url, a.data("headers"))
	if o.Debug {
		line("log_type all")
	}
	if o.Customize.Active {
		line("include_dir %s", filepath.Join(a.root, "share", o.Customize.Folder))
	}
	listeners := func(plain, ws int, tls string) {
		line("\nlistener %d %s\n%s", a.ports[plain], a.address, tls)
		line("listener %d %s\nprotocol websockets\n%s", a.ports[ws], a.address, tls)
	}
	listeners(mqttPort, wsPort, "")
	if tls, err := a.tlsLines(o); err != nil {
		fmt.Fprintf(log, "TLS is off: %v\n", err)
	} else {
		listeners(mqttsPort, wssPort, tls)
	}
	line("admin_proxy_auth %s X-Remote-User-Name\nadmin_frame_ancestors 'self'", a.ingress)
	for _, name := range o.Admins {
		line("admin_proxy_admin %s", name)
	}
	line("admin_listener %d %s", a.ports[consolePort], cmp.Or(a.address, "0.0.0.0"))
	line("websockets_forwarded_for %s", a.ingress)
	return b.Bytes()
}

func (a *app) tlsLines(o *options) (string, error) {
	ssl := func(name string) string { return filepath.Join(a.root, "ssl", name) }
	_, err := os.Stat(ssl(o.CertFile))
	lines := fmt.Sprintf("certfile %s\nkeyfile %s\nrequire_certificate %t\n",
		ssl(o.CertFile), ssl(o.KeyFile), o.RequireCertificate)
	if o.CAFile != "" {
		lines += "cafile " + ssl(o.CAFile) + "\n"
	}
	return lines, err
}
