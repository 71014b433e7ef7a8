package registry

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/shard"
)

const maxVersions = 5

type storedPolicy struct {
	Versions []policyVersion `json:"versions"`
	Default  string          `json:"default"`
	Last     int             `json:"last"` // the id of the newest version, which may be deleted
}

type policyVersion struct {
	ID       string `json:"id"`
	Document string `json:"document"`
	Created  int64  `json:"created"`
}

// PolicyName is the input of the operations that need only the name of a policy.
type PolicyName struct {
	Name string `json:"policyName"`
}

// NewPolicy is the input of CreatePolicy and CreatePolicyVersion.
type NewPolicy struct {
	PolicyName
	Document  string `json:"policyDocument"`
	AsDefault bool   `json:"setAsDefault"`
}

// Check returns the error for a name or a document that would be refused.
func (p *NewPolicy) Check() error {
	_, err := policy.Parse(p.Name, p.Document)
	return cmp.Or(iot.PolicyName.Check(p.Name), err)
}

// VersionID is the input of the operations about one version.
type VersionID struct {
	PolicyName
	ID string `json:"policyVersionId"`
}

type policyOps struct {
	createPolicy, addVersion  *shard.Op[*NewPolicy, *storedPolicy]
	setDefault, deleteVersion shard.Change[string]
	deletePolicy              *shard.Op[struct{}, *storedPolicy]
	restorePolicy             shard.Change[*storedPolicy]
	linkPolicy                shard.Change[link]
}

func (r *Registry) addPolicies() {
	r.createPolicy = shard.NewOp(r.s, "create-policy",
		func(tx *shard.Tx, in *NewPolicy) (*storedPolicy, error) {
			if policies.Get(tx) != nil {
				return nil, iot.Exists.Errorf("the policy %s exists", tx.Key)
			}
			policies.Put(tx, &storedPolicy{Default: "1"})
			return r.putVersion(tx, in)
		})
	r.addVersion = shard.NewOp(r.s, "add-version", r.putVersion)
	r.setDefault = shard.NewChange(r.s, "set-default", func(tx *shard.Tx, id string) error {
		r.announce.Add(tx, "policy/"+tx.Key)
		return changeVersion(tx, id, func(p *storedPolicy, _ int) { p.Default = id })
	})
	r.deleteVersion = shard.NewChange(r.s, "delete-version", func(tx *shard.Tx, id string) error {
		return changeVersion(tx, id, func(p *storedPolicy, i int) {
			if p.Versions = slices.Delete(p.Versions, i, i+1); id == p.Default {
				tx.Fail(iot.DeleteConflict.Errorf("the default version cannot be deleted"))
			}
		})
	})
	r.deletePolicy = shard.NewOp(r.s, "delete-policy",
		func(tx *shard.Tx, _ struct{}) (*storedPolicy, error) {
			p := policies.Get(tx)
			policies.Put(tx, nil)
			return p, nil
		})
	r.restorePolicy = shard.NewChange(r.s, "restore-policy",
		func(tx *shard.Tx, p *storedPolicy) error {
			policies.Put(tx, cmp.Or(policies.Get(tx), p))
			r.announce.Add(tx, "policy/"+tx.Key)
			return nil
		})
	r.linkPolicy = shard.NewChange(r.s, "link-policy", r.changeTarget)
}

func (r *Registry) putVersion(tx *shard.Tx, in *NewPolicy) (*storedPolicy, error) {
	p := policies.Get(tx)
	if p == nil {
		return nil, iot.Missing("policy", tx.Key)
	}
	if len(p.Versions) >= maxVersions {
		return nil, iot.VersionsExceeded.Errorf("a policy has at most %d versions", maxVersions)
	}
	p.Last++
	v := policyVersion{strconv.Itoa(p.Last), in.Document, tx.Now.Unix()}
	if p.Versions = append(p.Versions, v); in.AsDefault {
		p.Default = v.ID
		r.announce.Add(tx, "policy/"+tx.Key)
	}
	policies.Put(tx, p)
	return p, nil
}

func changeVersion(tx *shard.Tx, id string, change func(p *storedPolicy, i int)) error {
	p := policies.Get(tx)
	if p == nil || p.index(id) < 0 {
		return iot.Missing("policy version", tx.Key+"/"+id)
	}
	change(p, p.index(id))
	policies.Put(tx, p)
	return nil
}

func (p *storedPolicy) index(id string) int {
	return slices.IndexFunc(p.Versions, func(v policyVersion) bool { return v.ID == id })
}

func (p *storedPolicy) document() string { return p.Versions[p.index(p.Default)].Document }

func policyARN(name string) iot.Object {
	return iot.Object{"policyName": name, "policyArn": iot.ARN("policy/" + name)}
}

func (p *storedPolicy) describe(name string, i int) iot.Object {
	v := p.Versions[i]
	return policyARN(name).With("policyDocument", v.Document).With("policyVersionId", v.ID).
		With("isDefaultVersion", v.ID == p.Default).With("defaultVersionId", p.Default).
		With("creationDate", v.Created).With("lastModifiedDate", v.Created)
}

func (r *Registry) addPolicy(
	c iot.Call, op *shard.Op[*NewPolicy, *storedPolicy], in *NewPolicy,
) (iot.Object, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	p, err := op.Do(c, in.Name, in)
	if err != nil {
		return nil, err
	}
	return p.describe(in.Name, len(p.Versions)-1), nil
}

// CreatePolicy refuses a document with anything that Unio does not evaluate.
func (r *Registry) CreatePolicy(c iot.Call, in *NewPolicy) (iot.Object, error) {
	return r.addPolicy(c, r.createPolicy, in)
}

// CreatePolicyVersion is CreatePolicy for a further version.
func (r *Registry) CreatePolicyVersion(c iot.Call, in *NewPolicy) (iot.Object, error) {
	return r.addPolicy(c, r.addVersion, in)
}

// GetPolicy returns a version, or else the default one.
func (r *Registry) GetPolicy(c iot.Call, in *VersionID) (iot.Object, error) {
	p, err := policies.Need(r.s, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	if i := p.index(cmp.Or(in.ID, p.Default)); i >= 0 {
		return p.describe(in.Name, i), nil
	}
	return nil, iot.Missing("policy version", in.Name+"/"+in.ID)
}

// ListPolicies returns policies in the order of their names.
func (r *Registry) ListPolicies(c iot.Call, in *iot.Page) (iot.Object, error) {
	return list(r, c, policies, "", *in, "policies", "nextMarker",
		func(name string, _ *storedPolicy) any { return policyARN(name) })
}

// ListPolicyVersions returns the oldest one first.
func (r *Registry) ListPolicyVersions(c iot.Call, in *PolicyName) (iot.Object, error) {
	p, err := policies.Need(r.s, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	return iot.Object{"policyVersions": iot.Map(p.Versions, func(v policyVersion) iot.Object {
		return iot.Object{
			"versionId": v.ID, "isDefaultVersion": v.ID == p.Default, "createDate": v.Created,
		}
	})}, nil
}

// SetDefaultPolicyVersion applies a version to the connected clients.
func (r *Registry) SetDefaultPolicyVersion(c iot.Call, in *VersionID) (iot.Object, error) {
	return nil, r.setDefault.Do(c, in.Name, in.ID)
}

// DeletePolicyVersion deletes a version that is not the default.
func (r *Registry) DeletePolicyVersion(c iot.Call, in *VersionID) (iot.Object, error) {
	return nil, r.deleteVersion.Do(c, in.Name, in.ID)
}

// DeletePolicy deletes a policy that has one version and no targets.
func (r *Registry) DeletePolicy(c iot.Call, in *PolicyName) (iot.Object, error) {
	p, err := policies.Need(r.s, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	if len(p.Versions) > 1 {
		return nil, iot.DeleteConflict.Errorf("delete the versions other than the default first")
	}
	if err = r.checkUnused(c, in.Name); err == nil {
		p, err = r.deletePolicy.Do(c, in.Name, struct{}{})
	}
	if err != nil {
		return nil, err
	}
	if err = r.checkUnused(c, in.Name); err != nil && p != nil {
		err = cmp.Or(r.restorePolicy.Do(c, in.Name, p), err)
	}
	return nil, err
}

func (r *Registry) checkUnused(c iot.Call, policy string) error {
	return targets.Of(policy).Each(r.s, c, "", func(page []shard.Entry[Member]) error {
		if len(page) == 0 {
			return nil
		}
		return iot.DeleteConflict.Errorf("the policy is attached to %s", targetName(page[0].Key))
	})
}
