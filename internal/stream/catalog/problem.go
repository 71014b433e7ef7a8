package catalog

import (
	"errors"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/tenant"
)

// Problem returns an error of a change as the admin API sends it. Other errors stay as they are.
func Problem(err error) error {
	if wrong, ok := errors.AsType[*logspec.KeyError](err); ok {
		if wrong.Key == "name" {
			return admin.Invalid("path.name", wrong.Error())
		}
		return admin.Invalid("body."+wrong.Key, wrong.Error())
	}
	switch {
	case admin.Disagreement(err) != nil:
		return admin.Disagreement(err)
	case errors.Is(err, ErrUnknown):
		return admin.NotFound("unknown_name", err.Error())
	case errors.Is(err, tenant.ErrUnknown):
		return admin.NotFound("unknown_tenant", err.Error())
	case errors.Is(err, tenant.ErrSuspended), errors.Is(err, ErrInactive):
		return admin.NewProblem(http.StatusConflict, "tenant_inactive", err.Error())
	case errors.Is(err, ErrInFile):
		return admin.NewProblem(http.StatusConflict, "in_file", err.Error())
	case errors.Is(err, ErrNoPersistence):
		return admin.NewProblem(http.StatusConflict, "no_persistence", err.Error())
	case errors.Is(err, ErrLimit):
		return admin.NewProblem(http.StatusConflict, "limit", err.Error())
	}
	return err
}
