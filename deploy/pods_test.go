//go:build e2e

package deploy

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// object is a JSON object in the configuration of runc.
type object = map[string]any

// runPods runs the image with runc, with the user, rights, environment and volumes of each pod.
// The containers have a network of their own. It waits until the readiness probes succeed, checks
// the zones, and returns the containers' names.
func runPods(t *testing.T, n *namespace, pods []core.Pod) []string {
	t.Helper()
	root := filepath.Join(t.TempDir(), "rootfs")
	run(t, "../packaging/image/rootfs.sh", root)
	hosts := "127.0.0.1 localhost\n"
	for i, pod := range pods {
		hosts += fmt.Sprintf("%s %s.%s\n", podAddress(i), pod.Spec.Hostname, pod.Spec.Subdomain)
	}
	writeFile(t, filepath.Join(root, "etc/hosts"), hosts)
	secret := t.TempDir()
	writeFile(t, filepath.Join(secret, "cluster"), rand.Text()+rand.Text())
	run(t, filepath.Join(root, "usr/bin/unio"), "passwd", "-c", "-b",
		filepath.Join(secret, "passwd"), "ann", "pw")

	var containers []string
	for _, pod := range pods {
		spec := runtimeSpec(t, pod, root, prepareVolumes(t, n, pod, secret))
		containers = append(containers, createContainer(t, spec))
	}
	connect(t, containers)
	for _, name := range containers {
		run(t, "runc", "start", name)
	}
	for i, pod := range pods {
		probe := pod.Spec.Containers[0].ReadinessProbe.Exec.Command
		eventually(t, pod.Name+" is ready", func() bool {
			args := append([]string{"exec", containers[i]}, probe...)
			return exec.CommandContext(t.Context(), "runc", args...).Run() == nil
		})
	}
	allZones := regexp.MustCompile(`(?s)(zone-[abc].*){3}`)
	eventually(t, "the cluster is healthy, and its status names the zones", func() bool {
		status, err := exec.CommandContext(t.Context(), "runc", "exec", containers[0],
			"unio", "cluster", "status", "-c", "/config/mosquitto.conf").Output()
		return err == nil && allZones.Match(status)
	})
	return containers
}

func podAddress(index int) string { return fmt.Sprintf("192.0.2.%d", index+1) }

// prepareVolumes fills a folder for each volume of a pod, and gives it to the pod's fsGroup as the
// kubelet does. It returns the folders by the names of the volumes.
func prepareVolumes(t *testing.T, n *namespace, pod core.Pod, secret string) map[string]string {
	t.Helper()
	folders := map[string]string{}
	for _, volume := range pod.Spec.Volumes {
		folder, mode := t.TempDir(), "g+rwX"
		switch {
		case volume.ConfigMap != nil:
			var settings core.ConfigMap
			n.get(t, n.path("configmaps/"+volume.ConfigMap.Name), &settings)
			for name, text := range settings.Data {
				writeFile(t, filepath.Join(folder, name), text)
			}
			mode = "g=rX"
		case volume.Secret != nil:
			folder, mode = secret, "g=rX"
		}
		run(t, "chgrp", "-R", fmt.Sprint(*pod.Spec.SecurityContext.FSGroup), folder)
		run(t, "chmod", "-R", mode, folder)
		folders[volume.Name] = folder
	}
	return folders
}

// imageCommand returns the entrypoint and the command of the Dockerfile.
func imageCommand(t *testing.T) (args []string) {
	t.Helper()
	text, err := os.ReadFile("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	instruction := regexp.MustCompile(`(?m)^(?:ENTRYPOINT|CMD) (.*)`)
	for _, match := range instruction.FindAllSubmatch(text, -1) {
		var list []string
		if err := json.Unmarshal(match[1], &list); err != nil {
			t.Fatal(err)
		}
		args = append(args, list...)
	}
	return args
}

// runtimeSpec translates a pod to the configuration of runc. The process has no capabilities.
func runtimeSpec(t *testing.T, pod core.Pod, root string, folders map[string]string) object {
	t.Helper()
	container, security := pod.Spec.Containers[0], pod.Spec.SecurityContext
	// From version 1.35 on, Kubernetes copies this label from the node.
	zone := "zone-" + pod.Spec.NodeName[:1]
	fields := map[string]string{"metadata.labels['" + zoneLabel + "']": zone}
	env := []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	for _, variable := range container.Env {
		env = append(env, variable.Name+"="+fields[variable.ValueFrom.FieldRef.FieldPath])
	}
	mounts := []object{
		{"destination": "/proc", "type": "proc", "source": "proc"},
		{"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
	}
	for _, mount := range container.VolumeMounts {
		mounts = append(mounts, object{
			"destination": mount.MountPath, "source": folders[mount.Name],
			"options": []string{"bind"},
		})
	}
	sysctls := object{}
	for _, sysctl := range security.Sysctls {
		sysctls[sysctl.Name] = sysctl.Value
	}
	var namespaces []object
	for _, kind := range []string{"pid", "network", "ipc", "uts", "mount"} {
		namespaces = append(namespaces, object{"type": kind})
	}
	return object{
		"ociVersion": "1.0.2", "hostname": pod.Spec.Hostname, "mounts": mounts,
		"root":  object{"path": root, "readonly": container.SecurityContext.ReadOnlyRootFilesystem},
		"linux": object{"namespaces": namespaces, "sysctl": sysctls},
		"process": object{
			"args": imageCommand(t), "env": env, "cwd": "/",
			"noNewPrivileges": true, "capabilities": object{},
			"user": object{
				"uid": security.RunAsUser, "gid": security.RunAsGroup,
				"additionalGids": []int64{*security.FSGroup},
			},
		},
	}
}

// createContainer creates a container that ends with the test, and returns its name.
func createContainer(t *testing.T, spec object) string {
	t.Helper()
	name, bundle := "unio-pod-"+rand.Text(), t.TempDir()
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(bundle, "config.json"), string(text))
	t.Cleanup(func() {
		remove := exec.CommandContext(context.Background(), "runc", "delete", "--force", name)
		if err := remove.Run(); err != nil {
			t.Errorf("delete the container: %v", err)
		}
		if t.Failed() {
			log, err := os.ReadFile(filepath.Join(bundle, "log"))
			t.Logf("the log of %s (%v):\n%s", spec["hostname"], err, log)
		}
	})
	// The container inherits the output, so a pipe would stay open.
	run(t, "sh", "-c", `runc create --bundle "$1" "$2" >"$1/log" 2>&1`, "sh", bundle, name)
	return name
}

// connect joins the containers by a bridge in the network namespace of the first.
func connect(t *testing.T, containers []string) {
	t.Helper()
	pids := make([]string, len(containers))
	for i, name := range containers {
		var state struct{ PID json.Number }
		if err := json.Unmarshal([]byte(run(t, "runc", "state", name)), &state); err != nil {
			t.Fatal(err)
		}
		pids[i] = state.PID.String()
	}
	ip := func(pid, command string) {
		t.Helper()
		args := []string{"--net", "--target", pid, "ip"}
		run(t, "nsenter", append(args, strings.Fields(command)...)...)
	}
	ip(pids[0], "link add name eth0 type bridge")
	for i, pid := range pids {
		if i > 0 {
			ip(pids[0], "link add name pod"+pid+" type veth peer name eth0 netns "+pid)
			ip(pids[0], "link set pod"+pid+" master eth0 up")
		}
		ip(pid, "address add "+podAddress(i)+"/24 dev eth0")
		ip(pid, "link set eth0 up")
	}
}
