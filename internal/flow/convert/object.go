package convert

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// object is a part of a rule. Its members are removed when they are converted, so that the others
// can be named. The case of their keys does not count.
type object map[string]any

func (o object) take(key string) any {
	for name, v := range o {
		if strings.EqualFold(name, key) {
			delete(o, name)
			return v
		}
	}
	return nil
}

// take removes a member and returns it, if it has the type.
func take[T any](o object, key string) T {
	found := o.take(key)
	v, ok := found.(T)
	if !ok && found != nil {
		o[key] = found
	}
	return v
}

func (o object) text(key string) string { return take[string](o, key) }

// inner returns a member that is an object. It stays, with what is left of it.
func (o object) inner(key string) object {
	v := take[map[string]any](o, key)
	if v != nil {
		o[key] = v
	}
	return v
}

func (o object) has(names ...string) bool {
	o = maps.Clone(o)
	return slices.ContainsFunc(names, func(key string) bool { return o.take(key) != nil })
}

func (o object) ignore(names ...string) {
	for _, key := range names {
		o.take(key)
	}
}

// rest returns the paths of the members that were not converted and that ask for something.
func (o object) rest() (paths []string) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if inner, ok := o[key].(map[string]any); ok {
			for _, path := range object(inner).rest() {
				paths = append(paths, key+"."+path)
			}
		} else if !isEmpty(o[key]) {
			paths = append(paths, key)
		}
	}
	return paths
}

func isEmpty(v any) bool {
	r := reflect.ValueOf(v)
	return v == nil || v == "" || v == false ||
		(r.Kind() == reflect.Slice || r.Kind() == reflect.Map) && r.Len() == 0
}
