// This folder is a module of its own, so that the broker does not depend on Kubernetes.
package deploy

import (
	"os"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

func TestKubernetesKnowsEachField(t *testing.T) {
	text, err := os.ReadFile("kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	set, _ := decode(t, text)
	c := set.Spec.Template.Spec.Containers[0]
	if *set.Spec.Replicas != 3 || c.ReadinessProbe == nil || c.Lifecycle.PreStop == nil {
		t.Errorf("want three machines with a readiness probe and preStop: %+v", set.Spec)
	}
}

// decode checks manifests. Each key must be a field of the API's types, with the same case, and
// must be there once.
func decode(t *testing.T, text []byte) (set apps.StatefulSet, settings core.ConfigMap) {
	t.Helper()
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var kind meta.TypeMeta
		data, err := yaml.YAMLToJSONStrict([]byte(document))
		if err != nil || yaml.Unmarshal(data, &kind) != nil {
			t.Fatalf("%v in\n%s", err, document)
		}
		to := map[string]any{
			"v1 ConfigMap": &settings, "v1 Service": new(core.Service),
			"v1 ServiceAccount":                       new(core.ServiceAccount),
			"policy/v1 PodDisruptionBudget":           new(policy.PodDisruptionBudget),
			"apps/v1 StatefulSet":                     &set,
			"cert-manager.io/v1 Certificate":          new(map[string]any),
			"monitoring.coreos.com/v1 ServiceMonitor": new(map[string]any),
		}[kind.APIVersion+" "+kind.Kind]
		if mistakes, err := json.UnmarshalStrict(data, to); err != nil || len(mistakes) > 0 {
			t.Errorf("%s: %v %v", kind.Kind, mistakes, err)
		}
	}
	if set.Spec.Template.Spec.SetHostnameAsFQDN != nil {
		t.Error("with a long namespace, the host name would exceed 64 characters")
	}
	return set, settings
}
