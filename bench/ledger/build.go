//go:build linux

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed probe/probe.go
var probeSource string

// probePackage is where the probe appears in the source of the broker.
const probePackage = "cmd/unio/internal/probe"

// goCommand runs the go command in a checkout with the settings of a release.
func goCommand(ctx context.Context, source string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Stderr = source, os.Stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false")
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s in %s: %w", args[0], source, err)
	}
	return string(output), nil
}

// build builds the command of a checkout with the probe, and returns its path. It changes no file
// of the checkout.
func build(ctx context.Context, source, work string) (string, error) {
	overlay, err := writeOverlay(source, work)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(work, "unio")
	_, err = goCommand(ctx, source,
		"build", "-overlay", overlay, "-ldflags=-s -w", "-o", binary, "./cmd/unio")
	return binary, err
}

// writeOverlay returns a file that tells the go command to add the probe to main.go.
func writeOverlay(source, work string) (string, error) {
	mainFile := filepath.Join(source, "cmd/unio/main.go")
	original, err := os.ReadFile(mainFile)
	if err != nil {
		return "", err
	}
	withProbe := strings.NewReplacer(
		"\nimport (\n", "\nimport (\n\t\"github.com/uniomq/unio/"+probePackage+"\"\n",
		"\nfunc main() {\n", "\nfunc main() {\n\tprobe.Start()\n",
		"os.Exit(", "probe.Exit(",
	).Replace(string(original))
	mainCopy, probeCopy := filepath.Join(work, "main.go"), filepath.Join(work, "probe.go")
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {
		mainFile: mainCopy, filepath.Join(source, probePackage, "probe.go"): probeCopy,
	}})
	overlayFile := filepath.Join(work, "overlay.json")
	return overlayFile, errors.Join(err,
		os.WriteFile(mainCopy, []byte(withProbe), 0o600),
		os.WriteFile(probeCopy, []byte(probeSource), 0o600),
		os.WriteFile(overlayFile, overlay, 0o600))
}

// measureBuild returns the size of the binary, and that of all that the compiler writes for it. The
// latter stands for the work of a cold build, and needs none.
func measureBuild(ctx context.Context, source, binary string) (figures, error) {
	archives, err := goCommand(ctx, source,
		"list", "-deps", "-export", "-f", "{{with .Export}}{{.}}{{end}}", "./cmd/unio")
	if err != nil {
		return nil, err
	}
	compiled, err := sizeOf(strings.Split(strings.TrimSpace(archives), "\n")...)
	if err != nil {
		return nil, err
	}
	linked, err := sizeOf(binary)
	return figures{binaryBytes: linked, compiledBytes: compiled}, err
}

func sizeOf(paths ...string) (bytes float64, _ error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return 0, err
		}
		bytes += float64(info.Size())
	}
	return bytes, nil
}
