package awsapi

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/rules"
	"github.com/uniomq/unio/internal/things/tags"
)

// A taggable is a kind of resource that can have tags. Its operations know nothing about tags.
type taggable struct {
	// kind is the part of a resource's name before the slash.
	kind string
	// create, describe and remove are the names of its operations. The path of the last two has one
	// parameter, which is the resource's id.
	create, describe, remove string
	// id is the name of the id in the parameters of create, or else in its result.
	id string
	// generation is the path of the member in the result of describe that is
	// tags.Resource.Generation. It must not change while the resource exists. It is empty if there
	// is no such member. Then create must fail for an existing resource.
	generation string
}

var taggables = []taggable{
	{
		"thingtype", "CreateThingType", "DescribeThingType", "DeleteThingType",
		"thingTypeName", "thingTypeId",
	},
	{
		"thinggroup", "CreateThingGroup", "DescribeThingGroup", "DeleteThingGroup",
		"thingGroupName", "thingGroupId",
	},
	{"policy", "CreatePolicy", "GetPolicy", "DeletePolicy", "policyName", ""},
	{
		"cacert", "RegisterCACertificate", "DescribeCACertificate", "DeleteCACertificate",
		"certificateId", "certificateDescription.creationDate",
	},
	{
		"provisioningtemplate", "CreateProvisioningTemplate", "DescribeProvisioningTemplate",
		"DeleteProvisioningTemplate", "templateName", "creationDate",
	},
	{"job", "CreateJob", "DescribeJob", "DeleteJob", "jobId", "job.createdAt"},
	{
		"jobtemplate", "CreateJobTemplate", "DescribeJobTemplate", "DeleteJobTemplate",
		"jobTemplateId", "createdAt",
	},
	{
		"stream", "CreateStream", "DescribeStream", "DeleteStream",
		"streamId", "streamInfo.createdAt",
	},
	{"rule", "CreateTopicRule", "GetTopicRule", "DeleteTopicRule", "ruleName", "rule.createdAt"},
}

// tagger has the operations on tags, and adds tags to the operations of the taggables.
type tagger struct {
	// tags stores the tags.
	tags *tags.Tags
	// routes are the operations without tags, by name.
	routes map[string]route
}

// withTags returns the routes with tags for the operations that create and delete taggables, and
// with the operations on tags.
func (v *Services) withTags(routes []route) []route {
	t := tagger{v.Tags, make(map[string]route)}
	for i, r := range routes {
		t.routes[r.name] = r
		for _, kind := range taggables {
			switch r.name {
			case kind.create:
				routes[i].handler = t.creating(kind, r.handler)
			case kind.remove:
				routes[i].handler = t.dropping(kind, r.pathParam(), r.handler)
			}
		}
	}
	const resource = "{resourceArn}"
	return append(routes,
		route{"TagResource", "POST /tags", resource, controlPlane, requestHandler(t.tag)},
		route{"UntagResource", "POST /untag", resource, controlPlane, requestHandler(t.untag)},
		route{"ListTagsForResource", "GET /tags", resource, controlPlane, requestHandler(t.list)},
	)
}

// hasTags reports whether a request asks for any tags.
func (p params) hasTags() bool {
	return p["tags"] != nil && !slices.Contains(emptyValues, string(p["tags"]))
}

// tagList returns the parameter tags, which is a list, or the text of the header x-amz-tagging.
func (p params) tagList() (all []tags.Tag, _ error) {
	if !p.hasTags() {
		return nil, nil
	}
	if p["tags"][0] == '"' {
		return tags.Parse(p.text("tags")), nil
	}
	err := iot.Decode(p["tags"], &all)
	return all, err
}

// creating adds the parameter tags to an operation that creates a resource.
func (t tagger) creating(kind taggable, plain handler) handler {
	if kind.generation == "" {
		// Tags that have outlived an earlier resource of this name go when the new one comes.
		plain = t.dropping(kind, kind.id, plain)
	}
	h := plain
	h.paramKinds = maps.Clone(plain.paramKinds)
	h.paramKinds["tags"] = reflect.Slice
	h.handle = func(r *request, p params) (any, error) {
		list, err := p.tagList()
		if err != nil {
			return nil, err
		}
		p = maps.Clone(p)
		delete(p, "tags")
		if len(list) == 0 {
			return plain.handle(r, p)
		}
		if err := t.tags.Check(list); err != nil {
			return nil, err
		}
		out, err := plain.handle(r, p)
		if err != nil {
			return nil, err
		}
		id := p.text(kind.id)
		if id == "" {
			id = memberOf(out, kind.id)
		}
		resource, err := t.find(r, kind.kind+"/"+id)
		if err == nil {
			err = t.tags.Change(r.Call, resource, nil, list)
		}
		if err != nil {
			e := iot.ErrorOf(err)
			return nil, e.Kind.Errorf("%s/%s was created, but not its tags: %s", kind.kind, id,
				e.Message)
		}
		return out, nil
	}
	return h
}

// dropping makes an operation remove the tags of a resource if it succeeds. idParam is the name of
// the parameter with the resource's id.
func (t tagger) dropping(kind taggable, idParam string, plain handler) handler {
	h := plain
	h.handle = func(r *request, p params) (out any, _ error) {
		name := kind.kind + "/" + p.text(idParam)
		err := t.tags.DropAfter(r.Call, name, func() (err error) {
			out, err = plain.handle(r, p)
			return err
		})
		return out, err
	}
	return h
}

// pathParam returns the name of the first parameter in the route's path.
func (r *route) pathParam() string {
	_, rest, _ := strings.Cut(r.pattern, "{")
	name, _, _ := strings.Cut(rest, "}")
	return name
}

// find returns the existing resource with a name such as policy/lamps.
func (t tagger) find(r *request, name string) (tags.Resource, error) {
	kind, id, _ := strings.Cut(name, "/")
	i := slices.IndexFunc(taggables, func(t taggable) bool { return t.kind == kind })
	if i < 0 || id == "" || t.routes[taggables[i].describe].handle == nil {
		kinds := iot.Map(taggables, func(t taggable) string { return t.kind })
		return tags.Resource{}, iot.InvalidRequest.Errorf("resourceArn: expected the ARN of a "+
			"resource that can have tags (%s), not %.200q", strings.Join(kinds, ", "), name)
	}
	describe := t.routes[taggables[i].describe]
	p := params{}
	p.set(describe.pathParam(), id)
	out, err := describe.handle(r, p)
	if iot.Is(err, rules.Missing) {
		err = iot.Missing("topic rule", id)
	}
	return tags.Resource{Name: name, Generation: memberOf(out, taggables[i].generation)}, err
}

// memberOf returns a string or a number in the result of an operation, as text. path has the names
// of nested members, joined by dots. It returns "" if there is no such member.
func memberOf(result any, path string) string {
	// Encoding cannot fail, because a result has only the types of JSON.
	text, _ := json.Marshal(result)
	for name := range strings.SplitSeq(path, ".") {
		var members params
		if json.Unmarshal(text, &members) != nil {
			return ""
		}
		text = members[name]
	}
	return strings.Trim(string(text), `"`)
}

// tagging has the parameters of the API call TagResource.
type tagging struct {
	ARN  string     `json:"resourceArn"`
	Tags []tags.Tag `json:"tags"`
}

func (t tagger) tag(r *request, in *tagging) (any, error) {
	resource, err := t.find(r, iot.Resource(in.ARN))
	if err != nil {
		return nil, err
	}
	return nil, t.tags.Change(r.Call, resource, nil, in.Tags)
}

// untagging has the parameters of the API call UntagResource.
type untagging struct {
	ARN  string   `json:"resourceArn"`
	Keys []string `json:"tagKeys"`
}

func (t tagger) untag(r *request, in *untagging) (any, error) {
	resource, err := t.find(r, iot.Resource(in.ARN))
	if err != nil {
		return nil, err
	}
	return nil, t.tags.Change(r.Call, resource, in.Keys, nil)
}

// tagQuery has the parameters of the API call ListTagsForResource. All tags fit in one page, so
// there is never a nextToken.
type tagQuery struct {
	ARN string `json:"resourceArn"`
}

func (t tagger) list(r *request, in *tagQuery) (any, error) {
	resource, err := t.find(r, iot.Resource(in.ARN))
	if err != nil {
		return nil, err
	}
	all, err := t.tags.List(r.Call, resource)
	return iot.Object{"tags": all}, err
}
