package http

import (
	"encoding/json"
	"errors"
	"mime"
	"net/url"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

// reply is the JSON object of an answer. The names are those of EMQX.
type reply struct {
	Result    single[string]  `json:"result"`
	Superuser single[any]     `json:"is_superuser"`
	Groups    []string        `json:"groups"`
	Expires   json.Number     `json:"expire_at"` // seconds since 1970
	Attrs     json.RawMessage `json:"client_attrs"`
	ACL       json.RawMessage `json:"acl"`
	ClientID  any             `json:"clientid_override"`
}

// single is a member that an object may have only once, in any case of its name. Otherwise the last
// one would win.
type single[T any] struct {
	value T
	set   bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *single[T]) UnmarshalJSON(text []byte) error {
	if s.set {
		return errors.New("a member is there twice")
	}
	s.set = true
	return json.Unmarshal(text, &s.value)
}

// decodeReply reads JSON or a form.
func decodeReply(contentType string, body []byte) (r reply, _ error) {
	kind, _, _ := mime.ParseMediaType(contentType) // the parameters do not matter
	switch kind {
	case "application/json":
		if json.Unmarshal(body, &r) != nil {
			return r, errors.New("expected a JSON object with result, is_superuser, groups, " +
				"client_attrs, acl and expire_at")
		}
	case formType:
		form, err := url.ParseQuery(string(body))
		if err != nil || len(form["result"]) > 1 || len(form["is_superuser"]) > 1 ||
			form.Has("acl") {
			return r, errors.New("expected a form with one result and is_superuser, and no acl")
		}
		r.Result.value, r.Superuser.value = form.Get("result"), form.Get("is_superuser")
		r.Expires, r.ClientID = json.Number(form.Get("expire_at")), form.Get(auth.OverrideField)
	default:
		return r, errors.New("expected an answer of the type application/json or " + formType)
	}
	return r, nil
}

func (r *reply) answer(c *broker.Client) (auth.Answer, error) {
	switch r.Result.value {
	case "deny":
		return auth.Denied("result deny"), nil
	case "ignore":
		return auth.Unknown("result ignore"), nil
	case "allow":
	default:
		return auth.Answer{}, errors.New("expected the result allow, deny or ignore")
	}
	if auth.OverridesID(c, r.ClientID) {
		return auth.Denied(auth.OverrideReason), nil
	}
	attributes, err := r.attributes()
	if err != nil {
		return auth.Answer{}, err
	}
	a := auth.Answer{Verdict: auth.Allow, Reason: "result allow", Attributes: attributes}
	if len(r.Groups) > 0 {
		a.Attributes["groups"] = r.Groups
	}
	if auth.MeansSuperuser(r.Superuser.value) {
		a.Attributes["superuser"] = []string{"true"}
	} else {
		a.Grant, err = acl.ParseGrant(r.ACL)
		if err != nil {
			return auth.Answer{}, err
		}
	}
	if r.Expires != "" {
		at, err := r.Expires.Int64()
		if err != nil {
			return auth.Answer{}, errors.New("expected whole seconds since 1970 in expire_at")
		}
		a.Expires = time.Unix(at, 0)
	}
	return a, nil
}

var errAttributes = errors.New("expected only strings, numbers and booleans in client_attrs")

// attributes returns the members of client_attrs. A number or a boolean becomes its text, unless
// that could make the client a superuser, which it does not in EMQX.
func (r *reply) attributes() (map[string][]string, error) {
	var members map[string]json.RawMessage
	if r.Attrs != nil && json.Unmarshal(r.Attrs, &members) != nil {
		return nil, errAttributes
	}
	attributes := map[string][]string{}
	for name, member := range members {
		var text string
		err := json.Unmarshal(member, &text)
		switch {
		case err == nil:
			attributes[name] = []string{text}
		case member[0] == '{' || member[0] == '[':
			return nil, errAttributes
		case name != "superuser" && name != "is_superuser":
			attributes[name] = []string{string(member)}
		}
	}
	return attributes, nil
}
