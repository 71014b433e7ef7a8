package deploy

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

const chart = "helm/unio"

func helm(t *testing.T, args ...string) ([]byte, error) {
	t.Helper()
	return exec.CommandContext(t.Context(), "helm", args...).CombinedOutput()
}

func TestTheChartMakesAConfigurationThatMatchesItsPods(t *testing.T) {
	if out, err := helm(t, "lint", "--strict", chart); err != nil {
		t.Fatalf("%v (conda-forge has kubernetes-helm): %s", err, out)
	}
	for values, want := range map[string]string{
		"replicas=1,anonymous=true": "allow_anonymous true",
		"replicas=5":                "password_file /secret/passwd",
		"tls.issuerRef.name=ca,tls.dnsNames={a.example}": "certfile /tls/tls.crt",
		"serviceMonitor.secret=s,storage.className=fast": "admin_listener 9883 0.0.0.0",
	} {
		out, err := helm(t, "template", strings.Repeat("r", 53), chart, "--set", values,
			"--namespace", strings.Repeat("n", 63), "--kube-version", "1.30.0")
		if err != nil {
			t.Fatalf("%s: %v: %s", values, err, out)
		}
		set, settings := decode(t, out)
		conf := settings.Data["mosquitto.conf"]
		last := fmt.Sprintf(" %s-%d.%s\n", set.Name, *set.Spec.Replicas-1, set.Spec.ServiceName)
		if !strings.Contains(conf, want) || !strings.Contains(conf, last) || len(set.Name) > 52 {
			t.Errorf("%s: want %q and the seed %q in\n%s", values, want, last, conf)
		}
	}
}

func TestTheChartRefusesWhatCannotWork(t *testing.T) {
	for flag, want := range map[string]string{
		"--set=replicas=2": "replicas", "--set=replicaCount=3": "replicaCount",
		"--set=tls.issuerRef.name=ca": "tls.dnsNames", "--kube-version=1.29.0": "1.30",
	} {
		out, err := helm(t, "template", "unio", chart, flag)
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v: %s", flag, err, out)
		}
	}
}
