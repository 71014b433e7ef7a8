package config

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// include handles include_dir: it reads the files of a folder whose names end in
// .conf. As in Mosquitto, the options of a listener cannot continue in another file,
// and the line is skipped in an included file.
func (p *parser) include(dir string) error {
	if p.nested {
		p.warn("is ignored in an included file; to read %s, name it in the main file", dir)
		return nil
	}
	names, err := Included(dir)
	if err != nil {
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			err = pathErr.Err
		}
		return expected("a directory to read, %s: %v", dir, err)
	}
	file, line, option, cur, bridge := p.file, p.line, p.option, p.cur, p.bridge
	p.nested = true
	for _, name := range names {
		p.readFile(filepath.Join(dir, name))
	}
	p.nested = false
	p.file, p.line, p.option, p.cur, p.bridge = file, line, option, cur, bridge
	return nil
}

// Included returns the names of the files that include_dir reads from a folder, in their order.
func Included(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".conf") && !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	slices.SortFunc(names, compareNames)
	return names, nil
}

// compareNames orders names alphabetically. Of the same letter, upper case comes before lower
// case: 00 01 A a B b.
func compareNames(a, b string) int {
	if c := strings.Compare(strings.ToLower(a), strings.ToLower(b)); c != 0 {
		return c
	}
	return strings.Compare(a, b)
}
