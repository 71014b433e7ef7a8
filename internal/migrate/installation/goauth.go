package installation

import (
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/migrate/goauth"
)

func isPlugin(word string) bool { return word == "auth_plugin" || word == "plugin" }

// convertGoAuth returns what replaces lines[0] if that names the plugin mosquitto-go-auth, or else
// "". It turns the plugin's options in the other lines into comments, without their values.
func (p *Plan) convertGoAuth(lines []string) (string, error) {
	word, file := split(lines[0])
	if !isPlugin(word) || !strings.Contains(filepath.Base(file), "go-auth") {
		return "", nil
	}
	options, comments := map[string]string{}, map[int]string{}
	for i, line := range lines[1:] {
		word, value := split(line)
		if isPlugin(word) || word == "global_plugin" || word == "plugin_load" {
			break
		}
		if kind, name, _ := strings.Cut(word, "_opt_"); kind == "auth" || kind == "plugin" {
			options[name], comments[i+1] = value, "# "+word+": see above"
		}
	}
	converted, err := goauth.Convert(options)
	if err != nil {
		p.note("go-auth is not converted: %v", err)
		return "", nil
	}
	for i, comment := range comments {
		lines[i], p.replaced[place{p.file, p.line + i}] = comment, true
	}
	p.replaced[place{p.file, p.line}] = true
	out := []string{"# " + word + " " + file}
	for _, l := range converted {
		if l.Secret {
			path := p.free(filepath.Join(p.To.Config, strings.TrimSuffix(l.Option, "_file")))
			p.Files = append(p.Files, File{path, p.file, []byte(l.Value + "\n"), Private})
			l.Value = path
		}
		line, err := p.convertLine(l.Option + " " + l.Value)
		if err != nil {
			return "", err
		}
		out = append(out, line)
	}
	p.note("go-auth is converted. Clients without a user name now depend on allow_anonymous; " +
		"docs/permissions.md lists the other differences")
	return strings.Join(out, "\n"), nil
}

type place struct {
	file string
	line int
}

// Replaces reports whether a line of Mosquitto's is about a plugin that is converted.
func (p *Plan) Replaces(file string, line int) bool { return p.replaced[place{file, line}] }
