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

// storedPolicy is the stored form of a policy.
type storedPolicy struct {
	// Versions has the versions that exist, the oldest first.
	Versions []policyVersion `json:"versions"`
	// DefaultID is the id of the version that is in force.
	DefaultID string `json:"default"`
	// LastID is the id of the newest version that was ever created. That version may have been
	// deleted.
	LastID int `json:"last"`
}

// policyVersion is one version of a policy.
type policyVersion struct {
	// ID is the version's number as text, from "1".
	ID string `json:"id"`
	// Document is the JSON text of the policy.
	Document string `json:"document"`
	// Created is when the version was created, in seconds since 1970.
	Created int64 `json:"created"`
}

// PolicyName has the parameters of the API calls that need only the name of a policy.
type PolicyName struct {
	Name string `json:"policyName"`
}

// NewPolicy has the parameters of the API calls CreatePolicy and CreatePolicyVersion.
type NewPolicy struct {
	PolicyName
	// Document is the JSON text of the policy.
	Document string `json:"policyDocument"`
	// AsDefault puts the new version in force.
	AsDefault bool `json:"setAsDefault"`
}

// policyService has the transactions on policies. Each runs on the node that owns the shard of the
// policy's name, except for changePoliciesOfTarget.
type policyService struct {
	*environment
	groups *groupService

	// policyCache holds parsed policies, so that clients share them.
	policyCache policyCache
	// createPolicy creates a policy with its first version.
	createPolicy *shard.Op[*NewPolicy, *storedPolicy]
	// addVersion adds a version to a policy.
	addVersion *shard.Op[*NewPolicy, *storedPolicy]
	// setDefault puts the version with the given id in force.
	setDefault shard.Change[string]
	// deleteVersion deletes the version with the given id.
	deleteVersion shard.Change[string]
	// deletePolicy deletes a policy, and returns it so that it can be restored.
	deletePolicy *shard.Op[struct{}, *storedPolicy]
	// restorePolicy undoes deletePolicy, if the policy turns out to have been attached meanwhile.
	restorePolicy shard.Change[*storedPolicy]
	// replacePolicy stores an imported policy with all its versions.
	replacePolicy shard.Change[*storedPolicy]
	// changePoliciesOfTarget attaches a policy to a principal or a group, or detaches it.
	changePoliciesOfTarget shard.Change[listChange]
}

// CheckPolicy returns the error for a name or a document that would be refused.
func (r *policyService) CheckPolicy(p *NewPolicy) error {
	if err := iot.PolicyName.Check(p.Name); err != nil {
		return err
	}
	_, err := policy.Parse(p.Name, p.Document)
	return err
}

// VersionID has the parameters of the API calls about one version.
type VersionID struct {
	PolicyName
	ID string `json:"policyVersionId"`
}

func (r *policyService) registerPolicyOps() {
	r.createPolicy = shard.NewOp(r.shards, "create-policy",
		func(tx *shard.Tx, in *NewPolicy) (*storedPolicy, error) {
			if policies.Get(tx) != nil {
				return nil, iot.Exists.Errorf("the policy %s exists", tx.Key)
			}
			policies.Put(tx, &storedPolicy{DefaultID: "1"})
			return r.putVersion(tx, in)
		})
	r.addVersion = shard.NewOp(r.shards, "add-version", r.putVersion)
	r.setDefault = shard.NewChange(r.shards, "set-default", func(tx *shard.Tx, id string) error {
		r.announceChange.Add(tx, "policy/"+tx.Key)
		return changeVersion(tx, id, func(p *storedPolicy, _ int) { p.DefaultID = id })
	})
	r.deleteVersion = shard.NewChange(r.shards, "delete-version",
		func(tx *shard.Tx, id string) error {
			return changeVersion(tx, id, func(p *storedPolicy, i int) {
				p.Versions = slices.Delete(p.Versions, i, i+1)
				if id == p.DefaultID {
					tx.Fail(iot.DeleteConflict.Errorf("the default version cannot be deleted"))
				}
			})
		})
	r.deletePolicy = shard.NewOp(r.shards, "delete-policy",
		func(tx *shard.Tx, _ struct{}) (*storedPolicy, error) {
			p := policies.Get(tx)
			policies.Put(tx, nil)
			return p, nil
		})
	r.restorePolicy = shard.NewChange(r.shards, "restore-policy",
		func(tx *shard.Tx, p *storedPolicy) error {
			policies.Put(tx, cmp.Or(policies.Get(tx), p))
			r.announceChange.Add(tx, "policy/"+tx.Key)
			return nil
		})
	r.replacePolicy = shard.NewChange(r.shards, "replace-policy", r.putImportedPolicy)
	r.changePoliciesOfTarget = shard.NewChange(r.shards, "link-policy", r.changeTarget)
}

// putVersion is the function of the Op addVersion.
func (r *policyService) putVersion(tx *shard.Tx, in *NewPolicy) (*storedPolicy, error) {
	p := policies.Get(tx)
	if p == nil {
		return nil, iot.Missing("policy", tx.Key)
	}
	if len(p.Versions) >= maxVersions {
		return nil, iot.VersionsExceeded.Errorf("a policy has at most %d versions", maxVersions)
	}
	p.LastID++
	v := policyVersion{strconv.Itoa(p.LastID), in.Document, tx.Now.Unix()}
	p.Versions = append(p.Versions, v)
	if in.AsDefault {
		p.DefaultID = v.ID
		r.announceChange.Add(tx, "policy/"+tx.Key)
	}
	policies.Put(tx, p)
	return p, nil
}

// changeVersion calls change with the policy of tx and the position of one version, and stores the
// result.
func changeVersion(tx *shard.Tx, id string, change func(p *storedPolicy, i int)) error {
	p := policies.Get(tx)
	if p == nil || p.versionIndex(id) < 0 {
		return iot.Missing("policy version", tx.Key+"/"+id)
	}
	change(p, p.versionIndex(id))
	policies.Put(tx, p)
	return nil
}

// versionIndex returns the position of a version in Versions, or -1.
func (p *storedPolicy) versionIndex(id string) int {
	return slices.IndexFunc(p.Versions, func(v policyVersion) bool { return v.ID == id })
}

// defaultDocument returns the text of the version that is in force.
func (p *storedPolicy) defaultDocument() string {
	return p.Versions[p.versionIndex(p.DefaultID)].Document
}

func policyARN(name string) iot.Object {
	return iot.Object{"policyName": name, "policyArn": iot.ARN("policy/" + name)}
}

func (p *storedPolicy) describe(name string, i int) iot.Object {
	v := p.Versions[i]
	return policyARN(name).With("policyDocument", v.Document).With("policyVersionId", v.ID).
		With("isDefaultVersion", v.ID == p.DefaultID).With("defaultVersionId", p.DefaultID).
		With("creationDate", v.Created).With("lastModifiedDate", v.Created)
}

// checkAndStorePolicy checks a new policy or version, stores it with op, and describes the new
// version.
func (r *policyService) checkAndStorePolicy(
	c iot.Call, op *shard.Op[*NewPolicy, *storedPolicy], in *NewPolicy,
) (iot.Object, error) {
	if err := r.CheckPolicy(in); err != nil {
		return nil, err
	}
	p, err := op.Do(c, in.Name, in)
	if err != nil {
		return nil, err
	}
	return p.describe(in.Name, len(p.Versions)-1), nil
}

// CreatePolicy creates a policy. It refuses a document with any element that Unio does not
// evaluate.
func (r *policyService) CreatePolicy(c iot.Call, in *NewPolicy) (iot.Object, error) {
	return r.checkAndStorePolicy(c, r.createPolicy, in)
}

// CreatePolicyVersion adds a version to a policy, with the same checks as CreatePolicy.
func (r *policyService) CreatePolicyVersion(c iot.Call, in *NewPolicy) (iot.Object, error) {
	return r.checkAndStorePolicy(c, r.addVersion, in)
}

// GetPolicy returns a version, or else the default one.
func (r *policyService) GetPolicy(c iot.Call, in *VersionID) (iot.Object, error) {
	p, err := policies.Require(r.shards, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	if i := p.versionIndex(cmp.Or(in.ID, p.DefaultID)); i >= 0 {
		return p.describe(in.Name, i), nil
	}
	return nil, iot.Missing("policy version", in.Name+"/"+in.ID)
}

// ListPolicies returns policies in the order of their names.
func (r *policyService) ListPolicies(c iot.Call, in *iot.Page) (iot.Object, error) {
	return listPage(r.shards, c, policies, "", *in, "policies", "nextMarker",
		func(name string, _ *storedPolicy) any { return policyARN(name) })
}

// ListPolicyVersions returns the versions of a policy, the oldest first.
func (r *policyService) ListPolicyVersions(c iot.Call, in *PolicyName) (iot.Object, error) {
	p, err := policies.Require(r.shards, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	return iot.Object{"policyVersions": iot.Map(p.Versions, func(v policyVersion) iot.Object {
		return iot.Object{
			"versionId": v.ID, "isDefaultVersion": v.ID == p.DefaultID, "createDate": v.Created,
		}
	})}, nil
}

// SetDefaultPolicyVersion applies a version to the connected clients.
func (r *policyService) SetDefaultPolicyVersion(c iot.Call, in *VersionID) (iot.Object, error) {
	return nil, r.setDefault.Do(c, in.Name, in.ID)
}

// DeletePolicyVersion deletes a version that is not the default.
func (r *policyService) DeletePolicyVersion(c iot.Call, in *VersionID) (iot.Object, error) {
	return nil, r.deleteVersion.Do(c, in.Name, in.ID)
}

// DeletePolicy deletes a policy that has one version and no targets.
func (r *policyService) DeletePolicy(c iot.Call, in *PolicyName) (iot.Object, error) {
	p, err := policies.Require(r.shards, c, "policy", in.Name)
	if err != nil {
		return nil, err
	}
	if len(p.Versions) > 1 {
		return nil, iot.DeleteConflict.Errorf("delete the versions other than the default first")
	}
	err = r.checkUnused(c, in.Name)
	if err == nil {
		p, err = r.deletePolicy.Do(c, in.Name, struct{}{})
	}
	if err != nil {
		return nil, err
	}
	// The policy may have been attached meanwhile.
	err = r.checkUnused(c, in.Name)
	if err != nil && p != nil {
		if undoErr := r.restorePolicy.Do(c, in.Name, p); undoErr != nil {
			return nil, undoErr
		}
	}
	return nil, err
}

// checkUnused returns an error if a policy is attached to a principal or a group.
func (r *policyService) checkUnused(c iot.Call, policy string) error {
	return targets.Of(policy).Each(r.shards, c, "", func(page []shard.Entry[Member]) error {
		if len(page) == 0 {
			return nil
		}
		return iot.DeleteConflict.Errorf("the policy is attached to %s", targetName(page[0].Key))
	})
}
