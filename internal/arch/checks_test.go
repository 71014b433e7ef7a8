package arch

import (
	"go/ast"
	"go/build/constraint"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEveryCheckIsRun fails if neither the gate nor a slice uses a target of the Makefile, a
// script, a build tag or a flag of a test. The list unrun.txt has the exceptions.
func TestEveryCheckIsRun(t *testing.T) {
	t.Parallel()
	tr := loadTree(t)
	ci := tr.followCI(t)
	unused := make(map[string]bool)
	for name := range ci.recipes {
		unused["target "+name] = !ci.isReached("target " + name)
	}
	for _, name := range ci.scripts {
		unused["script "+name] = !ci.isReached("file " + name)
	}
	for _, f := range tr.filesOfAllModules(t) {
		for _, tag := range ownTags(f) {
			unused["tag "+tag] = !ci.setsTag(tag)
		}
		dir := path.Dir(f.path)
		for _, name := range testFlags(f) {
			unused["flag "+dir+":"+name] = !ci.setsFlag(dir, name)
		}
	}
	// The simulator gets its flags from variables of the target simulate.
	for name := range strings.FieldsSeq(ci.variables["SIMULATE_VARIABLES"]) {
		unused["flag simulate:"+name] = !strings.Contains(ci.arguments["simulate"], " "+name+"=")
	}

	for _, l := range tr.list(t, "unrun.txt") {
		for _, subject := range exemptedBy(t, l) {
			if !unused[subject] {
				t.Errorf("%s: stale line: the %s is used, or does not exist", l.where, subject)
			}
			delete(unused, subject)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(unused)) {
		if unused[subject] {
			t.Errorf("neither .ci/run nor .ci/long uses the %s: use it there, or remove it. "+
				"If it checks nothing, list it in internal/arch/unrun.txt", subject)
		}
	}
}

// exemptedBy returns the subjects of a line of unrun.txt, such as "flag store/wire:update".
func exemptedBy(t *testing.T, l listLine) (subjects []string) {
	t.Helper()
	fields := strings.Fields(l.text)
	if len(fields) < 4 {
		t.Errorf("%s: want a kind, names, and a sentence with the reason", l.where)
		return nil
	}
	kind, names := fields[0], fields[1]
	owner := names[:strings.Index(names, ":")+1]
	for name := range strings.SplitSeq(names[len(owner):], ",") {
		subjects = append(subjects, kind+" "+owner+name)
	}
	return subjects
}

// ciCommands is what the gate and the slices run, as far as their text shows it. It has no
// interpreter for make or the shell, so it does not see a name that a script puts together.
type ciCommands struct {
	recipes   map[string]string // by target; the prerequisites are a call of make
	variables map[string]string // of the Makefile
	scripts   []string
	// files has the text of the scripts, and of the configurations of tools that name scripts.
	files map[string]string

	reached   map[string]string // the commands of each "target NAME" and "file PATH" that is used
	arguments map[string]string // by target: the command lines of all calls of make that name it
}

var (
	// inertText matches comments, and the command that names scripts without running them.
	inertText    = regexp.MustCompile(`(?m)(^|\s)#.*$|^\s*shellcheck .*$`)
	makeCall     = regexp.MustCompile(`(?m)(?:^|[\s(@])(?:make|\$\(MAKE\))( .*)$`)
	makeRule     = regexp.MustCompile(`(?m)^(\w[\w-]*):([^=\n].*|)((?:\n\t.*|\n$)*)`)
	makeVariable = regexp.MustCompile(`(?m)^(?:export )?(\w+) *[:?+]?=(.*)$`)
	variableUse  = regexp.MustCompile(`\$\((\w+)\)`)
	pathWord     = regexp.MustCompile(`[\w./-]+`)
)

// commandsOf returns a script or a Makefile without comments, and with continued lines joined.
func commandsOf(text string) string {
	return inertText.ReplaceAllString(strings.ReplaceAll(text, "\\\n", " "), "$1")
}

// followCI follows the calls of targets and the names of files, from .ci/run and .ci/long on.
func (tr *tree) followCI(t *testing.T) *ciCommands {
	t.Helper()
	ci := &ciCommands{
		recipes: map[string]string{}, variables: map[string]string{}, files: map[string]string{},
		reached: map[string]string{}, arguments: map[string]string{},
	}
	makefile := commandsOf(tr.read(t, "Makefile"))
	for _, m := range makeVariable.FindAllStringSubmatch(makefile, -1) {
		ci.variables[m[1]] += m[2]
	}
	for _, m := range makeRule.FindAllStringSubmatch(makefile, -1) {
		ci.recipes[m[1]] += "make " + m[2] + m[3] + "\n"
	}
	for _, name := range tr.texts {
		switch {
		case strings.Contains("/"+name, "/testdata/"):
		case tr.isScript(t, name):
			ci.scripts = append(ci.scripts, name)
			ci.files[name] = commandsOf(tr.read(t, name))
		case name == ".goreleaser.yaml" || name == "packaging/nfpm.yaml":
			ci.files[name] = commandsOf(tr.read(t, name))
		}
	}
	ci.reach("file .ci/run", ci.files[".ci/run"])
	ci.reach("file .ci/long", ci.files[".ci/long"])
	return ci
}

func (tr *tree) isScript(t *testing.T, name string) bool {
	t.Helper()
	if path.Ext(name) == "" {
		return strings.HasPrefix(tr.read(t, name), "#!")
	}
	return slices.Contains([]string{".sh", ".bash", ".py", ".ps1", ".cmd", ".bat"}, path.Ext(name))
}

func (ci *ciCommands) isReached(subject string) bool {
	_, ok := ci.reached[subject]
	return ok
}

// reach records that a target or a file is used, and so is all that its commands name.
func (ci *ciCommands) reach(subject, commands string) {
	if ci.isReached(subject) {
		return
	}
	ci.reached[subject] = commands
	for _, call := range makeCall.FindAllStringSubmatch(commands, -1) {
		for word := range strings.FieldsSeq(call[1]) {
			word = strings.TrimRight(word, ");")
			if recipe, ok := ci.recipes[word]; ok {
				ci.arguments[word] += call[1]
				ci.reach("target "+word, ci.expand(recipe))
			}
		}
	}
	for _, word := range pathWord.FindAllString(commands, -1) {
		for _, name := range ci.filesNamedBy(word) {
			ci.reach("file "+name, ci.files[name])
		}
	}
}

// expand replaces the variables of the Makefile. Make itself refuses one that refers to itself.
func (ci *ciCommands) expand(text string) string {
	return variableUse.ReplaceAllStringFunc(text, func(use string) string {
		if value, ok := ci.variables[use[2:len(use)-1]]; ok {
			return ci.expand(value)
		}
		return use
	})
}

// filesNamedBy returns the file whose path a word ends in, or else all files with its base name.
func (ci *ciCommands) filesNamedBy(word string) (names []string) {
	if word == "goreleaser" {
		word = ".goreleaser.yaml"
	}
	if !strings.ContainsAny(word, "./") {
		return nil
	}
	for name := range ci.files {
		if strings.HasSuffix("/"+word, "/"+name) {
			return []string{name}
		}
		if path.Base(word) == path.Base(name) {
			names = append(names, name)
		}
	}
	return names
}

// anyCommands reports whether the commands of one target or script match all patterns. Those of
// a target include the arguments with which make is called for it.
func (ci *ciCommands) anyCommands(patterns ...*regexp.Regexp) bool {
	for subject, commands := range ci.reached {
		commands += "\n" + ci.arguments[strings.TrimPrefix(subject, "target ")]
		lacks := func(p *regexp.Regexp) bool { return !p.MatchString(commands) }
		if !slices.ContainsFunc(patterns, lacks) {
			return true
		}
	}
	return false
}

func (ci *ciCommands) setsTag(tag string) bool {
	if tag == "race" {
		return ci.anyCommands(regexp.MustCompile(`go test .*-race\b`))
	}
	return ci.anyCommands(regexp.MustCompile(`\s-tags[ =]['"]?(\w+,)*` + tag + `\b`))
}

// setsFlag also demands the folder of the package, because several have flags of the same name.
func (ci *ciCommands) setsFlag(dir, name string) bool {
	return ci.anyCommands(
		regexp.MustCompile(`\./`+regexp.QuoteMeta(dir)+`\s`),
		regexp.MustCompile(`[\s'"=]-`+regexp.QuoteMeta(name)+`([\s'"=]|$)`))
}

// filesOfAllModules returns the Go files of this module and of the nested ones.
func (tr *tree) filesOfAllModules(t *testing.T) (all []*file) {
	t.Helper()
	nested := newTree(tr.root)
	for _, name := range tr.texts {
		if !strings.HasSuffix(name, "/go.mod") || strings.Contains(name, "/testdata/") {
			continue
		}
		add := func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" {
				return err
			}
			return nested.add(name)
		}
		if err := fs.WalkDir(os.DirFS(tr.root), path.Dir(name), add); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range slices.Concat(tr.sorted(), nested.sorted()) {
		all = append(all, p.files...)
	}
	return all
}

// tagOfGo matches the tags that Go sets itself, for the system, the processor and its version.
var tagOfGo = regexp.MustCompile(`^(unix|linux|darwin|windows|dragonfly|(free|net|open)bsd|` +
	`plan9|js|wasip1|386|amd64|arm|arm64|go1\.\d+)$`)

// ownTags returns the tags in the build constraint of a file that a command has to set.
func ownTags(f *file) (tags []string) {
	for line := range strings.Lines(string(f.src[:f.ast.Package-f.ast.FileStart])) {
		if constraint.IsGoBuild(line) {
			tags = pathWord.FindAllString(strings.TrimPrefix(line, "//go:build"), -1)
		}
	}
	return slices.DeleteFunc(tags, tagOfGo.MatchString)
}

// testFlags returns the names of the flags that a test or a tool for tests declares.
func testFlags(f *file) (names []string) {
	isTool := strings.HasPrefix(f.path, "internal/e2e/") ||
		strings.HasPrefix(f.path, "internal/testkit/")
	if !f.test && !isTool || strings.HasPrefix(f.path, "bench/") {
		return nil
	}
	for n := range ast.Preorder(f.ast) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) < 3 { // A declaration has a name, a value and a usage.
			continue
		}
		function, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || !isCallOf(f, call, "flag", function.Sel.Name) {
			continue
		}
		argument := call.Args[0]
		if strings.HasSuffix(function.Sel.Name, "Var") {
			argument = call.Args[1]
		}
		if literal, ok := argument.(*ast.BasicLit); ok {
			names = append(names, strings.Trim(literal.Value, "\"`"))
		}
	}
	return names
}
