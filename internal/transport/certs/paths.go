package certs

import (
	"os"
	"path/filepath"
	"strings"
)

// paths are the files, links and folders whose changes may mean new content.
type paths struct {
	entries      map[string]bool // the files, their folders, and the links that lead to them
	wholeFolders map[string]bool // folders in which every file matters
}

// maxLinks is the largest number of symbolic links that lead to one file.
const maxLinks = 40

func pathsOf(files, folders []string) paths {
	p := paths{entries: map[string]bool{}, wholeFolders: map[string]bool{}}
	for _, f := range files {
		p.add(f)
	}
	for _, f := range folders {
		if last := p.add(f); last != "" {
			p.wholeFolders[last] = true
		}
	}
	return p
}

// add adds a file and every symbolic link that leads to it, because each of them may be replaced.
// Kubernetes replaces the link ..data, which is part of the paths of all files, and certbot's files
// are links into an archive. add returns the path of the file without links.
func (p *paths) add(file string) string {
	file, err := filepath.Abs(file)
	if err != nil {
		return ""
	}
	volume := filepath.VolumeName(file) + string(filepath.Separator)
	at, rest := volume, split(file)
	for links := 0; len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(next)
		if err != nil {
			at = next
			continue
		}
		if links++; links > maxLinks {
			return ""
		}
		p.entries[next] = true
		if filepath.IsAbs(target) {
			at = volume
		}
		rest = append(split(target), rest...)
	}
	p.entries[at] = true
	if folder := filepath.Dir(at); folder != volume {
		p.entries[folder] = true // the folder itself may be replaced by another one
	}
	return at
}

// split returns the elements of a path.
func split(path string) []string {
	path = path[len(filepath.VolumeName(path)):]
	return strings.FieldsFunc(path, func(r rune) bool {
		return r < 0x80 && os.IsPathSeparator(uint8(r))
	})
}

// watched returns the folders to watch for events.
func (p *paths) watched() map[string]bool {
	out := map[string]bool{}
	for e := range p.entries {
		out[filepath.Dir(e)] = true
	}
	for f := range p.wholeFolders {
		out[f] = true
	}
	return out
}

// concern reports whether an event at a path may mean new content.
func (p *paths) concern(path string) bool {
	return p.entries[path] || p.wholeFolders[filepath.Dir(path)]
}
