//go:build e2e

package deploy

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// firstChartCommit is release 0.3.0, the first one with a chart.
const firstChartCommit = "53d8710a"

func TestOnKubernetes(t *testing.T) {
	c := startControlPlane(t)
	c.addNodes(t)
	for name, test := range map[string]func(*testing.T, *namespace){
		"Manifest":     testManifest,
		"CommonValues": testCommonValues,
		"DigitFirst":   testReleaseName("1st", "unio-1st"),
		"Boolean":      testReleaseName("on", "on"),
		"Upgrade":      testUpgradeOfTheFirstChart,
		"WrongImage":   testWrongImage,
		"Notes":        testNotesEndAStuckRollout,
		"Storage":      testStorageSize,
		"RequireZones": testRequireZones,
		"Brokers":      testBrokersRunInThePods,
	} {
		t.Run(name, func(t *testing.T) { test(t, c.newNamespace(t)) })
	}
}

// zones returns the sorted zones of the pods' nodes. A pod without a node has none.
func zones(pods []core.Pod) string {
	var names []string
	for _, pod := range pods {
		names = append(names, strings.TrimRight(pod.Spec.NodeName, "0123456789"))
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

func testManifest(t *testing.T, n *namespace) {
	run(t, "kubectl", "--namespace", n.name, "apply", "--filename", "kubernetes.yaml")
	pods := n.awaitRollout()
	if got := zones(pods); got != "abc" {
		t.Errorf("the pods are in the zones %s", got)
	}
	runPods(t, n, pods)
}

func testCommonValues(t *testing.T, n *namespace) {
	notes := n.helm("install", "unio", chart, valuesFile(t, commonValues))
	n.awaitRollout()
	if !strings.Contains(notes, "80 (tcp-9001)") {
		t.Errorf("the notes do not name the port:\n%s", notes)
	}
}

func testReleaseName(release, want string) func(*testing.T, *namespace) {
	return func(t *testing.T, n *namespace) {
		n.helm("install", release, chart)
		n.awaitRollout()
		n.helm("upgrade", release, chart)
		if got := n.statefulSet().Name; got != want {
			t.Errorf("the StatefulSet is named %s, want %s", got, want)
		}
	}
}

func testUpgradeOfTheFirstChart(t *testing.T, n *namespace) {
	old := t.TempDir()
	archive := filepath.Join(old, "chart.tar")
	run(t, "git", "archive", "--output", archive, firstChartCommit, chart)
	run(t, "tar", "--extract", "--file", archive, "--directory", old)
	values := valuesFile(t, `{replicas: 3, image: "uniomq/unio:0.3.0", secret: s, anonymous: true,
  config: "listener 9001", service: {type: NodePort, annotations: {a: b}}, tls: {secret: tls},
  storage: {size: 10240Mi, className: standard}, resources: {limits: {memory: 1Gi}}}`)
	n.enforce("baseline")
	n.helm("install", "unio", filepath.Join(old, chart), values)
	n.awaitRollout()
	claims, _ := n.claims()

	n.helm("upgrade", "unio", chart, "--reuse-values")
	n.awaitRollout()

	n.enforce("restricted")
	n.helm("upgrade", "unio", chart, values)
	for _, pod := range n.awaitRollout() {
		if pod.Spec.SecurityContext.RunAsUser == nil {
			t.Errorf("%s still starts as root", pod.Name)
		}
	}
	if now, _ := n.claims(); !slices.Equal(now, claims) {
		t.Errorf("the claims were %v, and are %v", claims, now)
	}
}

func testWrongImage(t *testing.T, n *namespace) {
	n.helm("install", "unio", chart, "--set=image="+wrongImage)
	n.awaitScheduled()
	claims, _ := n.claims()
	upgrade := []string{"upgrade", "unio", chart, "--set=image=uniomq/unio:1"}
	n.follow(n.refusal("No pod is ready", upgrade...))
	n.helm(upgrade...)
	n.awaitRollout()
	if now, _ := n.claims(); !slices.Equal(now, claims) {
		t.Errorf("the claims were %v, and are %v", claims, now)
	}

	// In a cluster that runs, a wrong image stops one pod, and its correction needs no help.
	n.helm("upgrade", "unio", chart, "--set=image="+wrongImage)
	eventually(t, "a pod has the wrong image", func() bool {
		n.syncPods()
		return slices.ContainsFunc(n.pods(), func(pod core.Pod) bool {
			return pod.Spec.Containers[0].Image == wrongImage
		})
	})
	n.helm(upgrade...)
	n.awaitRollout()
}

// Helm cannot refuse an upgrade that bypasses it, as one by Argo CD does.
func testNotesEndAStuckRollout(t *testing.T, n *namespace) {
	notes := n.helm("install", "unio", chart, "--set=image="+wrongImage)
	n.awaitScheduled()
	run(t, "kubectl", "--namespace", n.name, "set", "image", "statefulset/unio", "unio=uniomq/unio")
	eventually(t, "one pod has the corrected image", func() bool {
		n.syncPods()
		return n.statefulSet().Status.UpdatedReplicas == 1
	})
	_, advice, _ := strings.Cut(notes, "While no pod is ready")
	n.follow(advice)
	n.awaitRollout()
}

func testStorageSize(t *testing.T, n *namespace) {
	n.helm("install", "unio", chart)
	before := n.awaitRollout()
	n.refusal("cannot shrink", "upgrade", "unio", chart, "--set=storage.size=1Gi")
	n.refusal("their class", "upgrade", "unio", chart, "--set=storage.className=fast")

	upgrade := []string{"upgrade", "unio", chart, "--set=storage.size=20Gi"}
	n.follow(n.refusal("from 10Gi to 20Gi", upgrade...))
	n.helm(upgrade...)
	for i, pod := range n.awaitRollout() {
		if pod.UID != before[i].UID {
			t.Errorf("%s was replaced", pod.Name)
		}
	}
	if _, sizes := n.claims(); strings.Join(sizes, " ") != "20Gi 20Gi 20Gi" {
		t.Errorf("the claims have the sizes %v", sizes)
	}
}

func testRequireZones(t *testing.T, n *namespace) {
	run(t, "kubectl", "cordon", "c1")
	n.helm("install", "unio", chart, "--set=requireZones=true")
	eventually(t, "the pod for the zone without room waits", func() bool {
		pods := n.pods()
		return zones(pods) == "ab" && slices.ContainsFunc(pods, waitsForItsZone)
	})
	run(t, "kubectl", "uncordon", "c1")
	if got := zones(n.awaitRollout()); got != "abc" {
		t.Errorf("the pods are in the zones %s", got)
	}
}

func waitsForItsZone(pod core.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c core.PodCondition) bool {
		return strings.Contains(c.Message, "topology spread constraints")
	})
}

func testBrokersRunInThePods(t *testing.T, n *namespace) {
	n.helm("install", "1st", chart, valuesFile(t, `
resources: {limits: {memory: 256Mi}}
config: |
  log_dest stderr
  log_dest file /log/unio.log
  listener 80
  protocol websockets
`))
	pods := n.awaitRollout()
	if got := zones(pods); got != "abc" {
		t.Errorf("the pods are in the zones %s", got)
	}
	containers := runPods(t, n, pods)
	run(t, "runc", "exec", containers[0], "unio", "pub", "-u", "ann", "-P", "pw",
		"-t", "kept", "-m", "everywhere", "-q", "1", "-r")
	got := run(t, "runc", "exec", containers[2], "unio", "sub", "-u", "ann", "-P", "pw",
		"--ws", "-p", "80", "-t", "kept", "-C", "1", "-W", "60")
	if got != "everywhere\n" {
		t.Errorf("another node has %q", got)
	}
	backlog, err := os.ReadFile("../packaging/backlog.sh")
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []string{"fill", "take"} {
		run(t, "runc", "exec", containers[i], "/bin/sh", "-c", string(backlog), "backlog", step,
			"-u", "ann", "-P", "pw")
	}
}
