package api

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/things/fleet"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/search"
	"github.com/uniomq/unio/internal/things/shadow"
)

// Thing is a thing in a list.
type Thing struct {
	Name string `json:"name"`
	// Type is the name of the thing's type. It is empty if the thing has none.
	Type string `json:"type,omitempty"`
	// Groups has the names of the groups that the thing is a direct member of.
	Groups []string `json:"groups,omitempty"`
	// Attributes has the values of the thing's attributes, by name.
	Attributes map[string]string `json:"attributes,omitempty"`
	Connected  bool              `json:"connected" doc:"a client with its name as the client id is"`
	Since      time.Time         `json:"since,omitzero" doc:"of the connection"`
	HasDelta   bool              `json:"has_delta,omitempty" doc:"its classic shadow has one"`
}

// describeThing returns a thing as a list shows it.
func describeThing(t *fleet.ThingInfo) Thing {
	return Thing{
		Name:       t.Name,
		Type:       t.Type,
		Groups:     t.Groups,
		Attributes: t.Attributes,
		Connected:  t.ConnectedAt != 0,
		Since:      timeOfMillis(t.ConnectedAt),
		HasDelta:   t.Shadow["hasDelta"] == true,
	}
}

// ThingPage is a part of the things, in the order of their names. A search may return a page
// without items that is not the last.
type ThingPage struct {
	// Items are the things of this page.
	Items []Thing `json:"items" nullable:"false"`
	Next  string  `json:"next,omitempty" doc:"the parameter after for the next page"`
}

// ThingDetails is all that is known of a thing, but for the contents of its shadows.
type ThingDetails struct {
	Thing
	Registered bool `json:"registered" doc:"false: it has only shadows"`
	// Version grows with each update of the thing. It is zero if the thing is not registered.
	Version    int64            `json:"version,omitempty"`
	Shadows    []string         `json:"shadows" nullable:"false" doc:"their names; the classic one has the empty name"`
	Principals []ThingPrincipal `json:"principals" nullable:"false" doc:"empty without the scope access:read"`
	Policies   []ThingPolicy    `json:"policies" nullable:"false" doc:"of its principals and groups; empty without the scope access:read"`
	// Jobs has the thing's pending executions and its last ended ones.
	Jobs []JobExecution `json:"jobs" nullable:"false"`
}

// ThingPrincipal is a certificate, an access key or a user that is attached to a thing.
type ThingPrincipal struct {
	ID string `json:"id" doc:"cert/ID, key/ID or user/NAME"`
	// Status is the status of a certificate. It is always ACTIVE for a key or a user.
	Status string `json:"status" enum:"ACTIVE,INACTIVE,REVOKED,PENDING_ACTIVATION"`
	// Subject is the subject of a certificate. It is empty for other principals.
	Subject string `json:"subject,omitempty"`
	// Expires is the end of a certificate's validity. It is zero for other principals.
	Expires time.Time `json:"expires,omitzero"`
	// Policies has the names of the policies that are attached to the principal.
	Policies []string `json:"policies,omitempty"`
}

// ThingPolicy is the default version of a policy.
type ThingPolicy struct {
	Name string `json:"name"`
	// Document is the JSON text of the policy.
	Document string `json:"document"`
}

// thingQuery has the parameters of a list or a search of things.
type thingQuery struct {
	Within
	Paging
	Query string `query:"query" maxLength:"1000" doc:"as in AWS IoT's fleet indexing, or a part of the name; fields of shadows need the scope payloads:read"`
}

// NamedThing are the parameters of an operation about one thing.
type NamedThing struct {
	Within
	// Name is the name of the thing.
	Name string `path:"name" maxLength:"128"`
}

// newThing is the request that registers a thing.
type newThing struct {
	Within
	Body struct {
		Name string `json:"name"`
		// Type is the name of an existing thing type, or empty.
		Type       string            `json:"type,omitempty"`
		Attributes map[string]string `json:"attributes,omitempty"`
	}
}

// NamedShadow are the parameters of an operation about one shadow.
type NamedShadow struct {
	NamedThing
	Shadow string `query:"shadow" maxLength:"64" doc:"the name; empty for the classic shadow"`
}

// shadowUpdate is the request that updates a shadow.
type shadowUpdate struct {
	NamedShadow
	Body json.RawMessage `doc:"as for the topic shadow/update"`
}

func (s *Sources) mountThings(a *admin.API) {
	const all, one = "/things", "/things/{name}"
	addOperation(a, s, accounts.ReadClients, operation(http.MethodGet, all, "list-things",
		"List or search the things"), s.listThings)
	addOperation(a, s, accounts.WriteAccess, operation(http.MethodPost, all, "create-thing",
		"Register a thing"), s.createThing)
	addOperation(a, s, accounts.ReadClients, operation(http.MethodGet, one, "get-thing",
		"Get a thing with its certificates, policies and jobs"), s.getThing)
	addOperation(a, s, accounts.WriteAccess, operation(http.MethodDelete, one, "delete-thing",
		"Delete a thing without certificates. Its shadows stay"), s.deleteThing)
	addOperation(a, s, accounts.ReadPayloads, operation(http.MethodGet, one+"/shadow", "get-shadow",
		"Get a shadow"), func(c iot.Call, in *NamedShadow) (*response[json.RawMessage], error) {
		return s.runShadowRequest(c, in, shadow.Get, nil)
	})
	addOperation(a, s, accounts.Publish, operation(http.MethodPost, one+"/shadow", "update-shadow",
		"Update a shadow"), func(c iot.Call, in *shadowUpdate) (*response[json.RawMessage], error) {
		return s.runShadowRequest(c, &in.NamedShadow, shadow.Update, in.Body)
	})
	addOperation(a, s, accounts.Publish,
		operation(http.MethodDelete, one+"/shadow", "delete-shadow",
			"Delete a shadow"),
		func(c iot.Call, in *NamedShadow) (*response[json.RawMessage], error) {
			return s.runShadowRequest(c, in, shadow.Delete, nil)
		})
}

// runShadowRequest runs an operation on a shadow. A change by a tenant's operator counts against
// the tenant's limits.
func (s *Sources) runShadowRequest(
	c iot.Call, in *NamedShadow, operation string, payload []byte,
) (*response[json.RawMessage], error) {
	admin.Note(c, slog.String("thing", in.Name), slog.String("shadow", in.Shadow))
	if t := admin.CallerOf(c).Held(); t != nil && operation != shadow.Get {
		if err := s.Charge(s.TenantClient(t, "$api", ""), payload); err != nil {
			return nil, err
		}
	}
	text, err := s.Shadows.Do(c,
		shadow.Request{Thing: in.Name, Name: in.Shadow, Operation: operation, Payload: payload})
	return &response[json.RawMessage]{text}, err
}

func (s *Sources) listThings(c iot.Call, in *thingQuery) (*response[ThingPage], error) {
	q, err := search.Parse(cmp.Or(in.Query, "*"))
	if err != nil {
		return nil, err
	}
	if q.UsesShadow && !admin.CallerOf(c).May(accounts.ReadPayloads) {
		return nil, iot.Forbidden.Errorf("a search in shadows requires the scope %s",
			accounts.ReadPayloads)
	}
	all, next, err := s.Fleet.Search(c, q, in.page())
	return &response[ThingPage]{ThingPage{iot.Map(all, describeThing), next}}, err
}

func (s *Sources) createThing(c iot.Call, in *newThing) (*struct{}, error) {
	b := &in.Body
	admin.Note(c, slog.String("thing", b.Name))
	_, err := s.Registry.CreateThing(c, &registry.NewThing{
		ThingName: registry.ThingName{Name: b.Name}, Type: b.Type,
		Attributes: &registry.AttributePayload{Attributes: b.Attributes},
	})
	return nil, err
}

func (s *Sources) deleteThing(c iot.Call, in *NamedThing) (*struct{}, error) {
	admin.Note(c, slog.String("thing", in.Name))
	_, err := registry.Things.Require(s.Shards, c, "thing", in.Name)
	if err == nil {
		_, err = s.Registry.DeleteThing(c,
			&registry.ThingVersion{ThingName: registry.ThingName{Name: in.Name}})
	}
	return nil, err
}

func (s *Sources) getThing(c iot.Call, in *NamedThing) (*response[ThingDetails], error) {
	if !iot.ThingName.Valid(in.Name) {
		return nil, iot.Missing("thing", in.Name)
	}
	// Names comes first, because it waits for a commit that is in progress.
	named, err := s.Shadows.Names(c, in.Name)
	if err != nil {
		return nil, err
	}
	t, err := s.Fleet.Get(c, in.Name)
	if err != nil {
		return nil, err
	}
	d := ThingDetails{
		Thing: describeThing(t), Registered: t.ID != "", Version: t.Revision, Shadows: []string{},
		Principals: []ThingPrincipal{}, Policies: []ThingPolicy{},
	}
	if t.Shadow != nil {
		d.Shadows = []string{""}
	}
	d.Shadows = append(d.Shadows, named...)
	if !d.Registered && len(d.Shadows) == 0 {
		return nil, iot.Missing("thing", in.Name)
	}
	d.Jobs, err = s.executionsOfThing(c, in.Name)
	if err == nil &&
		admin.CallerOf(c).May(accounts.ReadAccess) {
		err = s.addPrincipalsAndPolicies(c, t.Thing, &d)
	}
	return &response[ThingDetails]{d}, err
}

// addPrincipalsAndPolicies adds a thing's principals to its details, and the policies of these
// principals and of the thing's groups.
func (s *Sources) addPrincipalsAndPolicies(c iot.Call, t *registry.Thing, d *ThingDetails) error {
	principals, err := registry.Principals.ReadAll(s.Shards, c, t.Principals...)
	var attached []string
	for i, p := range principals {
		if p == nil {
			continue
		}
		principal := ThingPrincipal{ID: t.Principals[i], Status: p.Status, Policies: p.Policies}
		if cert, err := registry.ParseCertificate(p.PEM); err == nil {
			principal.Subject = cert.Subject.String()
			principal.Expires = cert.NotAfter
		}
		d.Principals = append(d.Principals, principal)
		attached = append(attached, p.Policies...)
	}
	groups, groupsErr := s.Registry.WithAncestors(c, t.Groups)
	for _, name := range registry.PoliciesOf(attached, groups) {
		p, err := s.Registry.GetPolicy(c,
			&registry.VersionID{PolicyName: registry.PolicyName{Name: name}})
		if document, ok := p["policyDocument"].(string); ok {
			d.Policies = append(d.Policies, ThingPolicy{name, document})
		} else if !iot.Is(err, iot.NotFound) {
			return err
		}
	}
	if err != nil {
		return err
	}
	return groupsErr
}
