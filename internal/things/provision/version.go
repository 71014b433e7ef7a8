package provision

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// firstVersion is the id of the version that a template is created with.
	firstVersion = 1
	// maxVersions is the number of versions that a template can have, as in AWS.
	maxVersions = 5
)

// history is the stored list of a template's versions.
type history struct {
	// Versions are sorted by their ids.
	Versions []version `json:"versions"`
	// DefaultID is the id of the version that is in force.
	DefaultID int `json:"default"`
	// LastID is the highest id so far. The id of a deleted version is not used again.
	LastID int `json:"last"`
}

// version is one stored text of a template.
type version struct {
	// ID counts from firstVersion.
	ID int `json:"id"`
	// Body is the JSON text of the version.
	Body string `json:"body"`
	// Created is when the version was created, in seconds since 1970.
	Created int64 `json:"created"`
}

// versions returns the history of a template, also if it has only its first version.
func (t *template) versions() *history {
	if t.History != nil {
		return t.History
	}
	return &history{
		Versions:  []version{{ID: firstVersion, Body: t.Body, Created: t.Created}},
		DefaultID: firstVersion, LastID: firstVersion,
	}
}

// find returns the position of a version. name is the template's name, for the error.
func (h *history) find(name string, id int) (int, error) {
	i := slices.IndexFunc(h.Versions, func(v version) bool { return v.ID == id })
	if i < 0 {
		return 0, iot.Missing("template version", name+"/"+strconv.Itoa(id))
	}
	return i, nil
}

// setDefault puts a version in force. name is the template's name, for the error.
func (t *template) setDefault(name string, id int) error {
	h := t.versions()
	i, err := h.find(name, id)
	if err != nil {
		return err
	}
	h.DefaultID = id
	t.Body = h.Versions[i].Body
	return nil
}

// addVersion is the function of addVersionOp.
func addVersion(tx *shard.Tx, in *NewVersion) (int, error) {
	t := templates.Get(tx)
	if t == nil {
		return 0, iot.Missing("template", tx.Key)
	}
	h := t.versions()
	if len(h.Versions) >= maxVersions {
		return 0, iot.VersionsExceeded.Errorf("a template has at most %d versions: delete one first",
			maxVersions)
	}
	h.LastID++
	h.Versions = append(h.Versions, version{ID: h.LastID, Body: in.Body, Created: tx.Now.Unix()})
	if in.AsDefault {
		h.DefaultID = h.LastID
		t.Body = in.Body
	}
	t.History = h
	t.Updated = tx.Now.Unix()
	templates.Put(tx, t)
	return h.LastID, nil
}

// deleteVersion is the function of deleteVersionOp.
func deleteVersion(tx *shard.Tx, id int) error {
	t := templates.Get(tx)
	if t == nil {
		return iot.Missing("template", tx.Key)
	}
	h := t.versions()
	i, err := h.find(tx.Key, id)
	if err != nil {
		return err
	}
	if id == h.DefaultID {
		return iot.DeleteConflict.Errorf("the default version cannot be deleted")
	}
	h.Versions = slices.Delete(h.Versions, i, i+1)
	templates.Put(tx, t)
	return nil
}

// NewVersion has the parameters of the API call CreateProvisioningTemplateVersion.
type NewVersion struct {
	TemplateName
	// Body is the JSON text of the version.
	Body string `json:"templateBody"`
	// AsDefault puts the new version in force.
	AsDefault bool `json:"setAsDefault"`
}

// CreateProvisioningTemplateVersion adds a version to a template.
func (p *Provisioning) CreateProvisioningTemplateVersion(
	c iot.Call, in *NewVersion,
) (iot.Object, error) {
	if err := p.checkBody(in.Body); err != nil {
		return nil, err
	}
	id, err := p.addVersionOp.Do(c, in.Name, in)
	return iot.Object{
		"templateName": in.Name, "templateArn": templateARN(in.Name), "versionId": id,
		"isDefaultVersion": in.AsDefault,
	}, err
}

// VersionID has the parameters of the API calls about one version.
type VersionID struct {
	TemplateName
	// ID is the id of the version. As a json.Number it may also be text, as it is in a path.
	ID json.Number `json:"versionId"`
}

func (in *VersionID) number() (int, error) {
	id, err := strconv.Atoi(in.ID.String())
	if err != nil {
		return 0, iot.InvalidRequest.Errorf("versionId: expected a whole number")
	}
	return id, nil
}

// summary describes the version at a position.
func (h *history) summary(i int) iot.Object {
	v := h.Versions[i]
	return iot.Object{
		"versionId": v.ID, "creationDate": v.Created, "isDefaultVersion": v.ID == h.DefaultID,
	}
}

// DescribeProvisioningTemplateVersion returns a version of a template.
func (p *Provisioning) DescribeProvisioningTemplateVersion(
	c iot.Call, in *VersionID,
) (iot.Object, error) {
	id, err := in.number()
	if err != nil {
		return nil, err
	}
	t, err := templates.Require(p.shards, c, "template", in.Name)
	if err != nil {
		return nil, err
	}
	h := t.versions()
	i, err := h.find(in.Name, id)
	if err != nil {
		return nil, err
	}
	return h.summary(i).With("templateBody", h.Versions[i].Body), nil
}

// TemplatePage has the parameters of the API call ListProvisioningTemplateVersions.
type TemplatePage struct {
	iot.Page
	TemplateName
}

// ListProvisioningTemplateVersions returns the versions of a template, the oldest first.
func (p *Provisioning) ListProvisioningTemplateVersions(
	c iot.Call, in *TemplatePage,
) (iot.Object, error) {
	t, err := templates.Require(p.shards, c, "template", in.Name)
	if err != nil {
		return nil, err
	}
	h := t.versions()
	var tokens []string
	summaries := make(map[string]iot.Object)
	for i, v := range h.Versions {
		// The leading zeros make the tokens sort like the ids.
		token := fmt.Sprintf("%010d", v.ID)
		tokens = append(tokens, token)
		summaries[token] = h.summary(i)
	}
	page, next := registry.PageOf(tokens, in.Page)
	items := iot.Map(page, func(token string) iot.Object { return summaries[token] })
	return iot.Object{"versions": items}.With("nextToken", next), nil
}

// DeleteProvisioningTemplateVersion deletes a version that is not in force.
func (p *Provisioning) DeleteProvisioningTemplateVersion(
	c iot.Call, in *VersionID,
) (iot.Object, error) {
	id, err := in.number()
	if err != nil {
		return nil, err
	}
	return nil, p.deleteVersionOp.Do(c, in.Name, id)
}
