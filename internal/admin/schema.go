package admin

import (
	"path"
	"reflect"
	"strings"
)

// subjects has the first word for the names of types from packages whose name says what the type is
// about. In the description of the API all names are side by side.
var subjects = map[string]string{
	"acl": "Rule", "bridge": "Bridge", "explain": "Explain", "logs": "Log", "timeline": "Timeline",
	"trace": "Trace", "flow": "Flow",
}

// schemaName names a type in the description of the API: ClientDetail, TraceInfo, TraceInfoList.
// hint is for a type without a name. It is that of the struct which has the type as its Body, and
// "Body".
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, list := strings.TrimSuffix(hint, "Body"), ""
	if t.Name() != "" {
		name = t.PkgPath() + "." + t.Name()
	}
	if of, isList := strings.CutPrefix(name, "Items["); isList {
		name, list = strings.TrimSuffix(of, "]"), "List"
	}
	of, typeName, hasPackage := strings.Cut(path.Base(name), ".")
	if !hasPackage {
		of, typeName = "", of
	}
	if typeName == "" {
		return ""
	}
	return subjects[of] + strings.ToUpper(typeName[:1]) + typeName[1:] + list
}
