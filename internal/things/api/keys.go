package api

import (
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// AccessKey is an id and a secret with which a program signs its requests to the HTTP APIs that
// Unio shares with AWS IoT.
type AccessKey struct {
	// ID is the access key id that signatures name.
	ID string `json:"id"`
	// Name says what the key is for.
	Name  string `json:"name"`
	Admin bool   `json:"admin" doc:"it may do all that no policy denies"`
	// Policies has the names of the attached policies.
	Policies []string `json:"policies,omitempty"`
	// Created is when the key was created.
	Created time.Time `json:"created"`
	Secret  string    `json:"secret,omitempty" doc:"only when the key is created"`
}

// AccessKeyPage is a part of the access keys, in the order of their ids.
type AccessKeyPage struct {
	// Items are the keys of this page.
	Items []AccessKey `json:"items" nullable:"false"`
	Next  string      `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// newAccessKey is the request that creates an access key.
type newAccessKey struct {
	Within
	Body struct {
		Name string `json:"name" minLength:"1" maxLength:"128" doc:"what it is for"`
		// Admin lets the key do everything that no policy denies.
		Admin bool `json:"admin,omitempty"`
		// Policies has the names of existing policies to attach.
		Policies []string `json:"policies,omitempty" maxItems:"10"`
	}
}

// namedKey has the parameters of an operation about one access key.
type namedKey struct {
	Within
	// ID is the id of the access key.
	ID string `path:"id" maxLength:"128"`
}

func (s *Sources) mountKeys(a *admin.API) {
	const all = "/thing-keys"
	addOperation(a, s, accounts.ReadAccess, operation(http.MethodGet, all, "list-access-keys",
		"List the access keys for AWS's clients"), s.listKeys)
	addOperation(a, s, accounts.WriteAccess, operation(http.MethodPost, all, "create-access-key",
		"Create an access key. Only this response has its secret"), s.createKey)
	addOperation(a, s, accounts.WriteAccess,
		operation(http.MethodDelete, all+"/{id}", "delete-access-key",
			"Delete an access key, and disconnect its clients"),
		func(c iot.Call, in *namedKey) (*struct{}, error) {
			admin.Note(c, slog.String("key", in.ID))
			return nil, s.Registry.DeleteKey(c, in.ID)
		})
}

func (s *Sources) listKeys(c iot.Call, in *listQuery) (*response[AccessKeyPage], error) {
	all, next, err := registry.Principals.List(s.Shards, c, registry.Key, in.page(),
		shard.Items(func(key string, p *registry.Principal) any {
			id := strings.TrimPrefix(key, registry.Key)
			return AccessKey{id, p.Name, p.Admin, p.Policies, timeOfMillis(1000 * p.Created), ""}
		}))
	return &response[AccessKeyPage]{AccessKeyPage{itemsAs[AccessKey](all), next}}, err
}

func (s *Sources) createKey(c iot.Call, in *newAccessKey) (*response[AccessKey], error) {
	b := &in.Body
	id, secret, err := s.Registry.CreateKey(c, b.Name, b.Admin)
	admin.Note(c, slog.String("key", id), slog.String("name", b.Name), slog.Bool("admin", b.Admin))
	for i := 0; i < len(b.Policies) && err == nil; i++ {
		_, err = s.Registry.AttachPolicy(c, &registry.Target{
			PolicyName: registry.PolicyName{Name: b.Policies[i]}, Target: registry.Key + id,
		})
		if err != nil {
			// If the deletion fails, the key does no harm, because nobody gets its secret.
			_ = s.Registry.DeleteKey(c, id)
		}
	}
	if err != nil {
		return nil, err
	}
	created := s.creationOfKey(c, id)
	return &response[AccessKey]{AccessKey{id, b.Name, b.Admin, b.Policies, created, secret}}, nil
}

// creationOfKey returns the stored time of a new key. If that cannot be read, it returns the
// present time, because the caller must get the secret in any case.
func (s *Sources) creationOfKey(c iot.Call, id string) time.Time {
	stored, err := registry.Principals.Read(s.Shards, c, registry.Key+id)
	if err != nil || stored == nil {
		return timeOfMillis(1000 * clock.Now().Unix())
	}
	return timeOfMillis(1000 * stored.Created)
}
