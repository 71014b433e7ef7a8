package homeassistant

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/files"
)

// options are those of deploy/home-assistant/config.yaml. The Supervisor has checked their types.
type options struct {
	Logins             []login  `json:"logins"`
	Anonymous          bool     `json:"anonymous"`
	Admins             []string `json:"admins"`
	CertFile           string   `json:"certfile"`
	KeyFile            string   `json:"keyfile"`
	CAFile             string   `json:"cafile"`
	RequireCertificate bool     `json:"require_certificate"`
	LogDestinations    []string `json:"log_dest"`
	LogTypes           []string `json:"log_type"`
	Debug              bool     `json:"debug"`
	DamagedStore       string   `json:"damaged_store"`
	Customize          struct {
		Active bool   `json:"active"`
		Folder string `json:"folder"`
	} `json:"customize"`
}

// The defaults of the options certfile and keyfile. Most installations do not have these files.
const (
	defaultCertFile = "fullchain.pem"
	defaultKeyFile  = "privkey.pem"
)

func readOptions(path string) (*options, error) {
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return nil, err
	}
	o := &options{CertFile: defaultCertFile, KeyFile: defaultKeyFile, DamagedStore: stopOnDamage}
	o.Customize.Folder = "mosquitto"
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff"))))
	d.DisallowUnknownFields()
	if err := d.Decode(o); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{stopOnDamage, salvageOnDamage, discardOnDamage}, o.DamagedStore) {
		return nil, fmt.Errorf("damaged_store: expected stop, salvage or discard, not %q",
			o.DamagedStore)
	}
	values := slices.Concat(o.Admins, o.LogDestinations, o.LogTypes)
	if o.Customize.Active {
		values = append(values, o.Customize.Folder)
	}
	for _, value := range values {
		if hasLineBreak(value) {
			return nil, fmt.Errorf("expected a name without a line break, not %q", value)
		}
	}
	return o, nil
}

// hasLineBreak reports whether a value would not stay on its line of the configuration.
func hasLineBreak(value string) bool { return strings.ContainsAny(value, "\r\n") }
