package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// commonValues sets the values that most charts have.
const commonValues = `
image:
  {registry: registry.example.org, repository: unio, tag: 1, digest: "sha256:0", pullPolicy: Always}
nameOverride: mqtt
initContainers:
  - name: prepare
    image: alpine
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
imagePullSecrets: [{name: registry}]
fullnameOverride: broker
serviceAccount: {create: true, automount: true, annotations: {example.org/role: flows}}
podAnnotations: {prometheus.io/scrape: true}
podLabels: {team: iot}
podSecurityContext: {runAsUser: 1000, runAsGroup: null}
securityContext: {readOnlyRootFilesystem: false}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, preference: {matchExpressions: [{key: disk, operator: Exists}]}}
topologySpreadConstraints: [{maxSkew: 2, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway}]
extraEnv: [{name: TZ, value: Europe/Rome}]
extraEnvFrom: [{secretRef: {name: passwords}}]
extraVolumes: [{name: logs, emptyDir: {}}]
extraVolumeMounts: [{name: logs, mountPath: /log/}]
config: "listener 9001\nprotocol websockets"
service:
  type: LoadBalancer
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: [192.0.2.0/24]
  ports: {tcp-9001: 80}
  nodePorts: {mqtt: 31883}
`

// valuesFile writes values to a file, and returns the flag of helm that reads it.
func valuesFile(t *testing.T, values string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(path, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--values=" + path
}

// rendered is the output of the chart.
type rendered struct {
	set     apps.StatefulSet
	config  string
	service core.Service // the one for clients
}

func render(t *testing.T, release, values string) rendered {
	t.Helper()
	out, err := helm(t, "template", release, chart, valuesFile(t, values))
	if err != nil {
		t.Fatalf("%s: %v: %s", values, err, out)
	}
	set, settings := decode(t, out)
	result := rendered{set: set, config: settings.Data["mosquitto.conf"]}
	for document := range strings.SplitSeq(string(out), "\n---\n") {
		if strings.Contains(document, "\nkind: Service\n") {
			if err := yaml.Unmarshal([]byte(document), &result.service); err != nil {
				t.Fatal(err)
			}
			break
		}
	}
	return result
}

// describePorts returns each port of a Service as NAME:PORT:TARGET.
func describePorts(service core.Service) string {
	var ports []string
	for _, p := range service.Spec.Ports {
		ports = append(ports, fmt.Sprintf("%s:%d:%s", p.Name, p.Port, &p.TargetPort))
	}
	return strings.Join(ports, " ")
}

func TestTheServiceHasAPortForEachListener(t *testing.T) {
	const mqtt, mqtts = "mqtt:1883:1883", "mqtts:8883:8883"
	const websocket = mqtt + " tcp-9001:9001:9001"
	for _, c := range []struct{ values, want string }{
		{`{}`, mqtt},
		{`tls: {secret: s}`, mqtt + " " + mqtts},
		{`config: "listener 9001\nprotocol websockets"`, websocket},
		{`config: "\tlistener\t9001 # web\r\n#listener 9002\r\n"`, websocket},
		{`config: "listener 9001 0.0.0.0\nlistener 9001 ::"`, websocket},
		{`config: "listener 0 /tmp/s\nlistener 1884 127.0.0.1\nlistener 1885 localhost"`, mqtt},
		{`{config: "listener 1883\nlistener 8883", tls: {secret: s}}`, mqtt + " " + mqtts},
		{`{tls: {secret: s}, service: {ports: {mqtt: false, mqtts: 443}}}`, "mqtts:443:8883"},
	} {
		r := render(t, "unio", c.values)
		if got := describePorts(r.service); got != c.want {
			t.Errorf("%s: the ports are %s, want %s", c.values, got, c.want)
		}
		if strings.Count(r.config, "listener 1883") != 1 ||
			strings.Count(r.config, "listener 8883") > 1 {
			t.Errorf("%s: a listener is missing or double in\n%s", c.values, r.config)
		}
	}
}

func TestAPrivateImageBehindALoadBalancerServesWebSocket(t *testing.T) {
	r := render(t, "unio", `
image: registry.example.org/unio:1
imagePullSecrets: [{name: registry}]
service: {type: LoadBalancer, externalTrafficPolicy: Local}
config: |
  listener 9001
  protocol websockets
`)
	pod := r.set.Spec.Template.Spec
	got := fmt.Sprintln(pod.Containers[0].Image, pod.ImagePullSecrets,
		r.service.Spec.ExternalTrafficPolicy, describePorts(r.service))
	want := "registry.example.org/unio:1 [{registry}] Local mqtt:1883:1883 tcp-9001:9001:9001\n"
	if got != want {
		t.Errorf("got %swant %s", got, want)
	}
}

func TestTheMemoryLimitIsHalfOfTheContainers(t *testing.T) {
	option := regexp.MustCompile(`memory_limit (\d+)`)
	for _, c := range []struct{ values, want string }{
		{`resources: {requests: {memory: 1Gi}}`, ""},
		{`resources: {limits: {memory: 512Mi}}`, "268435456"},
		{`resources: {limits: {memory: 1.5Gi}}`, "805306368"},
		{`resources: {limits: {memory: 2G}}`, "1000000000"},
		{`resources: {limits: {memory: "129e6"}}`, "64500000"},
		{`resources: {limits: {memory: 400000000}}`, "200000000"},
		{`resources: {limits: {memory: 60M}}`, "32000000"},
		{`{resources: {limits: {memory: 1Gi}}, config: memory_limit 99000000}`, "99000000"},
	} {
		var got string
		for _, match := range option.FindAllStringSubmatch(render(t, "unio", c.values).config, -1) {
			got += match[1]
		}
		if got != c.want {
			t.Errorf("%s: memory_limit is %q, want %q", c.values, got, c.want)
		}
	}
}

func TestCommonValuesReachThePodAndTheService(t *testing.T) {
	r := render(t, "unio", commonValues)
	template := r.set.Spec.Template
	pod, container := template.Spec, template.Spec.Containers[0]
	for _, field := range []struct{ got, want any }{
		{r.set.Name, "broker"},
		{container.Image, "registry.example.org/unio:1@sha256:0"},
		{template.Labels["app.kubernetes.io/name"], "mqtt"},
		{*pod.AutomountServiceAccountToken, true},
		{container.ImagePullPolicy, core.PullAlways},
		{pod.InitContainers[0].Name, "prepare"},
		{pod.ServiceAccountName, "broker"},
		{template.Annotations["prometheus.io/scrape"], "true"},
		{template.Labels["team"], "iot"},
		{*pod.SecurityContext.RunAsUser, int64(1000)},
		{pod.SecurityContext.RunAsGroup, (*int64)(nil)},
		{*container.SecurityContext.ReadOnlyRootFilesystem, false},
		{pod.NodeSelector["kubernetes.io/os"], "linux"},
		{pod.Tolerations[0].Key, "dedicated"},
		{len(pod.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution), 1},
		{pod.TopologySpreadConstraints[0].TopologyKey, "rack"},
		{container.Env[1].Value, "Europe/Rome"},
		{container.EnvFrom[0].SecretRef.Name, "passwords"},
		{pod.Volumes[len(pod.Volumes)-1].Name, "logs"},
		{container.VolumeMounts[len(container.VolumeMounts)-1].Name, "logs"},
		{r.service.Spec.LoadBalancerSourceRanges[0], "192.0.2.0/24"},
		{r.service.Spec.Ports[0].NodePort, int32(31883)},
		{describePorts(r.service), "mqtt:1883:1883 tcp-9001:80:9001"},
	} {
		if field.got != field.want {
			t.Errorf("got %v, want %v", field.got, field.want)
		}
	}
}

// Values files of EMQX's chart have this spelling.
func TestAnEmptyMapIsAnEmptyList(t *testing.T) {
	out, err := helm(t, "template", "unio", chart, valuesFile(t, "initContainers: {}"))
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestTheChartRefusesValuesThatItWouldIgnore(t *testing.T) {
	for _, c := range []struct{ values, want string }{
		{`service: {nodePorts: {ws: 31884}}`, "service.nodePorts.ws has no listener"},
		{`service: {ports: {mqtt: false}}`, "no port"},
		{`{config: listener 9001, service: {ports: {mqtt: 9001}}}`, "mqtt and tcp-9001 both"},
		{`service: {externalTrafficPolicy: Local}`, "NodePort or LoadBalancer"},
		{`resources: {limits: {memory: 1GB}}`, "1GB is not a quantity"},
		{`image: {tag: 1.10}`, "tag"},
		{`{requireZones: true, topologySpreadConstraints: [{maxSkew: 1}]}`, "only one"},
	} {
		out, err := helm(t, "template", "unio", chart, valuesFile(t, c.values))
		if err == nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v: %s", c.values, err, out)
		}
	}
}

func TestLabelsAndAnnotationsAreStrings(t *testing.T) {
	const values = `{a: 1, b: 20261230, c: true, d: text}`
	out, err := helm(t, "template", "unio", chart, valuesFile(t, strings.ReplaceAll(
		`{podLabels: @, podAnnotations: @, nodeSelector: @, service: {labels: @, annotations: @},
  serviceAccount: {create: true, annotations: @}, serviceMonitor: {secret: s, labels: @}}`,
		"@", values)))
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	asStrings := regexp.MustCompile(`"b": ?"20261230",?\s*"c": ?"true",?\s*"d": ?"text"`)
	if n := len(asStrings.FindAll(out, -1)); n != 7 {
		t.Errorf("%d of 7 maps have strings in\n%s", n, out)
	}
}

func TestWithPerListenerSettingsEachListenerOfTheChartHasThePasswordFile(t *testing.T) {
	text := render(t, "unio",
		`{config: "per_listener_settings true\nlistener 9001", tls: {secret: s}}`).config
	var got []int
	for section := range strings.SplitSeq(text, "\nlistener ") {
		got = append(got, strings.Count(section, "password_file /secret/passwd"))
	}
	if fmt.Sprint(got) != "[0 0 1 1]" {
		t.Errorf("the sections have %v password files in\n%s", got, text)
	}
}
