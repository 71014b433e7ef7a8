package jobs

import (
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// templates has the job templates, by id.
const templates = shard.Table[template]("job-template")

var templateID = iot.NameRule{Field: "jobTemplateId", Punctuation: "_-", MaxLength: 64}

// template is the stored form of a job template. A new job copies it, so jobs do not depend on it.
type template struct {
	// UID is random, and distinguishes the template from earlier ones with the same id.
	UID string `json:"uid"`
	// Content has the document, and the source from which it was read, if any.
	Content Content `json:"content"`
	// Options are the defaults for jobs.
	Options Options `json:"options"`
	// Created is when the template was created, in seconds since 1970.
	Created int64 `json:"created"`
}

// templateOps are the transactions on a template.
type templateOps struct {
	// createTemplateOp stores a new template.
	createTemplateOp shard.Change[*template]
	// deleteTemplateOp removes a template.
	deleteTemplateOp shard.Change[struct{}]
}

func (j *Jobs) registerTemplateOps() {
	j.createTemplateOp = shard.NewChange(j.shards, "create-job-template", createTemplate)
	j.deleteTemplateOp = shard.NewChange(j.shards, "delete-job-template", deleteTemplate)
}

func createTemplate(tx *shard.Tx, t *template) error {
	old := templates.Get(tx)
	if old != nil && old.UID != t.UID {
		return iot.Conflict.Errorf("the job template %s exists", tx.Key)
	}
	if old == nil {
		t.Created = tx.Now.Unix()
		templates.Put(tx, t)
	}
	return nil
}

func deleteTemplate(tx *shard.Tx, _ struct{}) error {
	if templates.Load(tx) == nil {
		return iot.Missing("job template", tx.Key)
	}
	templates.Put(tx, nil)
	return nil
}

// TemplateID has the parameters of the API calls that need only the id of a job template.
type TemplateID struct {
	ID string `json:"jobTemplateId"`
}

// NewTemplate has the parameters of the API call CreateJobTemplate.
type NewTemplate struct {
	TemplateID
	// JobARN names a job that has the defaults for the other parameters. It may be empty.
	JobARN string `json:"jobArn"`
	Content
	Options
}

// CreateJobTemplate creates a template. It reads a documentSource now, and not for each job.
func (j *Jobs) CreateJobTemplate(c iot.Call, in *NewTemplate) (iot.Object, error) {
	if err := templateID.Check(in.ID); err != nil {
		return nil, err
	}
	t := new(template)
	var err error
	if in.JobARN != "" {
		t, err = j.templateFromJob(c, in.JobARN)
	}
	if err != nil {
		return nil, err
	}
	if err := j.override(c, t, in.Content, in.Options); err != nil {
		return nil, err
	}
	t.UID = registry.NewID()
	return templateIdentity(in.ID), j.createTemplateOp.Do(c, in.ID, t)
}

// override replaces the parts of a template that a request has set, and checks the result.
func (j *Jobs) override(c iot.Call, t *template, content Content, options Options) error {
	t.Options.override(options)
	if err := t.Options.check(); err != nil {
		return err
	}
	if content == (Content{}) && t.Content.Document != "" {
		// The configuration of the store may have changed since the document was accepted.
		return j.reader.checkPlaceholders(c, t.Content.Document)
	}
	t.Content = content
	return j.reader.load(c, &t.Content)
}

// templateFromJob returns the document and the options of the job with an ARN.
func (j *Jobs) templateFromJob(c iot.Call, arn string) (*template, error) {
	id, ok := strings.CutPrefix(iot.Resource(arn), "job/")
	if !ok {
		return nil, iot.InvalidRequest.Errorf("jobArn: expected the ARN of a job, not %.140q", arn)
	}
	job, err := Records.Require(j.shards, c, "job", id)
	if err != nil {
		return nil, err
	}
	d, err := documents.Require(j.shards, c, "job", id)
	if err != nil {
		return nil, err
	}
	return &template{Content: Content{d.Text, job.Source}, Options: job.Settings.Options}, nil
}

// findTemplate returns the template with an ARN, and its id. For the empty ARN it returns an empty
// template.
func (j *Jobs) findTemplate(c iot.Call, arn string) (_ *template, id string, _ error) {
	if arn == "" {
		return new(template), "", nil
	}
	id, ok := strings.CutPrefix(iot.Resource(arn), "jobtemplate/")
	if !ok || !templateID.Valid(id) {
		return nil, "", iot.InvalidRequest.Errorf("jobTemplateArn: expected the ARN of a template "+
			"of your own, not %.140q; Unio has no managed templates", arn)
	}
	t, err := templates.Require(j.shards, c, "job template", id)
	return t, id, err
}

func templateARN(id string) string { return iot.ARN("jobtemplate/" + id) }

// templateIdentity returns the members that identify a template in a response.
func templateIdentity(id string) iot.Object {
	return iot.Object{"jobTemplateId": id, "jobTemplateArn": templateARN(id)}
}

// summary returns the template as a list shows it.
func (t *template) summary(id string) iot.Object {
	return templateIdentity(id).With("description", t.Options.Description).
		With("createdAt", t.Created)
}

// DescribeJobTemplate returns a template with its document.
func (j *Jobs) DescribeJobTemplate(c iot.Call, in *TemplateID) (iot.Object, error) {
	t, err := templates.Require(j.shards, c, "job template", in.ID)
	if err != nil {
		return nil, err
	}
	o := t.summary(in.ID).With("document", t.Content.Document).
		With("documentSource", t.Content.Source)
	return o, addMembers(o, t.Options)
}

// ListJobTemplates returns templates in the order of their ids.
func (j *Jobs) ListJobTemplates(c iot.Call, in *iot.Page) (iot.Object, error) {
	items, next, err := templates.List(j.shards, c, "", *in,
		shard.Items(func(id string, t *template) any { return t.summary(id) }))
	return iot.Object{"jobTemplates": items}.With("nextToken", next), err
}

// DeleteJobTemplate deletes a template. The jobs that were made from it stay as they are.
func (j *Jobs) DeleteJobTemplate(c iot.Call, in *TemplateID) (iot.Object, error) {
	return nil, j.deleteTemplateOp.Do(c, in.ID, struct{}{})
}
