package unio_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestProblemsNamesASkippedKey(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "keys.json"),
		`{"keys":[{"kty":"RSA","kid":"broken"},`+
			`{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`)
	node := uniotest.Start(t, nodetest.OnSocket(t, "auth_jwt_jwks_file "+path).Parse(t), nil)
	var all struct{ Items []api.Finding }
	err := node.Admin.Do(t.Context(), "GET", "/problems", nil, nil, &all)
	isListed := slices.ContainsFunc(all.Items,
		func(f api.Finding) bool { return strings.Contains(f.Text, `(kid "broken")`) })
	if err != nil || !isListed {
		t.Errorf("%v, %+v", err, all.Items)
	}
}
