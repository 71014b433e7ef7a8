package registry

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// PolicyImport has the parameters of the API call ImportPolicy.
type PolicyImport struct {
	PolicyName
	// Versions has all versions that the policy is to have.
	Versions []ImportedVersion `json:"policyVersions"`
	// DefaultID is the id of the version that is in force.
	DefaultID string `json:"defaultVersionId"`
	// DryRun checks the policy, and changes nothing.
	DryRun bool `json:"dryRun"`
}

// ImportedVersion is one version of an imported policy.
type ImportedVersion struct {
	// ID is the version's number as text.
	ID string `json:"versionId"`
	// Document is the JSON text of the policy.
	Document string `json:"policyDocument"`
	// Created is when the version was created, in seconds since 1970.
	Created float64 `json:"createDate"`
}

// ImportPolicy creates a policy, or replaces all its versions at once. The versions keep their ids.
func (r *policyService) ImportPolicy(c iot.Call, in *PolicyImport) (iot.Object, error) {
	if len(in.Versions) > maxVersions {
		return nil, iot.VersionsExceeded.Errorf("a policy has at most %d versions", maxVersions)
	}
	p := &storedPolicy{DefaultID: in.DefaultID}
	for _, v := range in.Versions {
		number, err := strconv.ParseUint(v.ID, 10, 30)
		if err != nil || v.ID[0] == '0' || p.versionIndex(v.ID) >= 0 {
			return nil, iot.InvalidRequest.Errorf(
				"versionId: expected a different number for each version, not %.40q", v.ID)
		}
		err = r.CheckPolicy(&NewPolicy{PolicyName: in.PolicyName, Document: v.Document})
		if err != nil {
			e := *iot.ErrorOf(err)
			e.Details = iot.Object{"versionId": v.ID}
			return nil, &e
		}
		p.Versions = append(p.Versions, policyVersion{v.ID, v.Document, int64(v.Created)})
		p.LastID = max(p.LastID, int(number))
	}
	if p.versionIndex(p.DefaultID) < 0 {
		return nil, iot.InvalidRequest.Errorf("defaultVersionId: expected one of the versions")
	}
	if in.DryRun {
		return policyARN(in.Name), nil
	}
	slices.SortFunc(p.Versions, func(a, b policyVersion) int {
		return cmp.Or(cmp.Compare(len(a.ID), len(b.ID)), cmp.Compare(a.ID, b.ID))
	})
	return policyARN(in.Name), r.replacePolicy.Do(c, in.Name, p)
}

// putImportedPolicy is the function of the Op replacePolicy.
func (r *policyService) putImportedPolicy(tx *shard.Tx, p *storedPolicy) error {
	if old := policies.Get(tx); old != nil {
		p.LastID = max(p.LastID, old.LastID)
	}
	policies.Put(tx, p)
	r.announceChange.Add(tx, "policy/"+tx.Key)
	return nil
}
