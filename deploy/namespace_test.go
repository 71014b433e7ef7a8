//go:build e2e

package deploy

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

const (
	zoneLabel = "topology.kubernetes.io/zone"
	// wrongImage is an image that the simulated kubelet cannot pull.
	wrongImage = "uniomq/unoi"
)

// addNodes adds four nodes in the zone a, one each in b and c, and a class of volumes that can
// grow. A node is named by its zone and a number.
func (c *controlPlane) addNodes(t *testing.T) {
	t.Helper()
	for _, name := range []string{"a1", "a2", "a3", "a4", "b1", "c1"} {
		c.create(t, "/api/v1/nodes", `{
			"metadata": {"name": %[1]q, "labels": {"kubernetes.io/hostname": %[1]q, %q: %q,
				"kubernetes.io/os": "linux"}},
			"status": {"allocatable": {"pods": "100", "cpu": "8", "memory": "64Gi"}}}`,
			name, zoneLabel, name[:1])
	}
	c.create(t, "/apis/storage.k8s.io/v1/storageclasses", `{
		"metadata": {"name": "standard",
			"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
		"provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": true}`)
}

// namespace is a namespace of one test. It also simulates the kubelet for its pods.
type namespace struct {
	*controlPlane
	t    *testing.T
	name string
}

// newNamespace creates a namespace that enforces Pod Security "restricted", and three volumes.
func (c *controlPlane) newNamespace(t *testing.T) *namespace {
	t.Helper()
	_, subtest, _ := strings.Cut(t.Name(), "/")
	n := &namespace{c, t, strings.ToLower(subtest)}
	c.create(t, "/api/v1/namespaces", `{"metadata": {"name": %q}}`, n.name)
	n.enforce("restricted")
	for i := range 3 {
		c.create(t, "/api/v1/persistentvolumes", `{"metadata": {"name": "%s-%d"},
			"spec": {"storageClassName": "standard", "capacity": {"storage": "10Gi"},
				"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}}}`, n.name, i)
	}
	return n
}

// enforce sets the level of Pod Security.
func (n *namespace) enforce(level string) {
	n.t.Helper()
	run(n.t, "kubectl", "label", "--overwrite", "namespace", n.name,
		"pod-security.kubernetes.io/enforce="+level)
}

func (n *namespace) path(resource string) string {
	return "/api/v1/namespaces/" + n.name + "/" + resource
}

// helm runs helm, which must succeed, and returns its output.
func (n *namespace) helm(args ...string) string {
	n.t.Helper()
	return run(n.t, "helm", append(args, "--namespace", n.name)...)
}

// refusal runs helm, which must fail with a certain text, and returns its output.
func (n *namespace) refusal(want string, args ...string) string {
	n.t.Helper()
	out, err := helm(n.t, append(args, "--namespace", n.name)...)
	if err == nil || !strings.Contains(string(out), want) {
		n.t.Fatalf("helm %v: want an error with %q, got %v:\n%s", args, want, err, out)
	}
	return string(out)
}

// follow runs the kubectl commands in a message of helm as a user would, in a shell.
func (n *namespace) follow(message string) {
	n.t.Helper()
	commands := "set -e\n"
	for line := range strings.Lines(message) {
		if strings.HasPrefix(line, "  kubectl ") {
			commands += line
		}
	}
	done := make(chan error, 1)
	var out []byte
	go func() {
		var err error
		out, err = exec.CommandContext(n.t.Context(), "sh", "-c", commands).CombinedOutput()
		done <- err
	}()
	eventually(n.t, "the commands have ended", func() bool {
		n.syncPods() // A command may wait for the end of pods.
		return len(done) > 0
	})
	if err := <-done; err != nil {
		n.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

func (n *namespace) pods() []core.Pod {
	n.t.Helper()
	var list core.PodList
	n.get(n.t, n.path("pods"), &list)
	return list.Items
}

func (n *namespace) statefulSet() apps.StatefulSet {
	n.t.Helper()
	var list apps.StatefulSetList
	n.get(n.t, "/apis/apps/v1/namespaces/"+n.name+"/statefulsets", &list)
	if len(list.Items) != 1 {
		n.t.Fatalf("there are %d StatefulSets", len(list.Items))
	}
	return list.Items[0]
}

// syncPods does what kubelets would do now. It removes deleted pods, and reports the others as
// ready if a majority runs, because that is when the readiness probe succeeds.
func (n *namespace) syncPods() {
	n.t.Helper()
	pods := n.pods()
	runs := func(pod core.Pod) bool {
		return pod.Spec.NodeName != "" && pod.DeletionTimestamp == nil &&
			pod.Spec.Containers[0].Image != wrongImage
	}
	running := 0
	for _, pod := range pods {
		if runs(pod) {
			running++
		}
	}
	for _, pod := range pods {
		var err error
		path := n.path("pods/" + pod.Name)
		switch {
		case pod.DeletionTimestamp != nil:
			_, err = n.request(http.MethodDelete, path, fmt.Sprintf(
				`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, pod.UID))
		case runs(pod) && running >= 2 && !isReady(pod):
			_, err = n.request(http.MethodPatch, path+"/status", `{"status": {"phase": "Running",
				"conditions": [{"type": "Ready", "status": "True"}]}}`)
		}
		if err != nil {
			n.t.Log(err) // The pod has changed meanwhile, and the next call sees that.
		}
	}
}

func isReady(pod core.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c core.PodCondition) bool {
		return c.Type == core.PodReady && c.Status == core.ConditionTrue
	})
}

// awaitRollout waits until three pods of the newest revision are ready, and returns them.
func (n *namespace) awaitRollout() []core.Pod {
	n.t.Helper()
	eventually(n.t, "the rollout has finished", func() bool {
		n.syncPods()
		set := n.statefulSet()
		return set.Status.ObservedGeneration == set.Generation &&
			set.Status.UpdatedReplicas == 3 && set.Status.ReadyReplicas == 3 &&
			set.Status.CurrentRevision == set.Status.UpdateRevision
	})
	return n.pods()
}

// awaitScheduled waits until three pods have a node.
func (n *namespace) awaitScheduled() {
	n.t.Helper()
	eventually(n.t, "three pods are scheduled", func() bool {
		scheduled := slices.DeleteFunc(n.pods(), func(p core.Pod) bool {
			return p.Spec.NodeName == ""
		})
		return len(scheduled) == 3
	})
}

// claims returns the identities and sizes of the PersistentVolumeClaims.
func (n *namespace) claims() (ids, sizes []string) {
	n.t.Helper()
	var list core.PersistentVolumeClaimList
	n.get(n.t, n.path("persistentvolumeclaims"), &list)
	for _, claim := range list.Items {
		ids = append(ids, string(claim.UID))
		sizes = append(sizes, claim.Spec.Resources.Requests.Storage().String())
	}
	return ids, sizes
}
