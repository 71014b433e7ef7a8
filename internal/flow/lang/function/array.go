package function

import (
	"github.com/uniomq/unio/internal/lib/value"
)

var arrayFunctions = []Function{
	{Name: "nth", takes: "ia", picks: true, call: nth},
	{Name: "get", takes: "vv", picks: true, call: get},
	{Name: "length", takes: "a", picks: true, call: count, Only: OnlyEMQX},
	{Name: "first", takes: "a", picks: true, call: first},
	{Name: "last", takes: "a", picks: true, call: last},
	{Name: "sublist", takes: "iv?a", call: sublist},
	{Name: "contains", takes: "va", picks: true, call: contains},
	{Name: "transform", takes: "toa", call: transform},
	{Name: "map_new", takes: "", call: newObject},
	{Name: "map_get", takes: "tv?v", picks: true, call: getPath},
	{Name: "map_put", takes: "tvv", effort: 8, call: putPath},
	{Name: "mget", takes: "vv?v", picks: true, call: getKey},
	{Name: "mput", takes: "vvv", call: putKey},
	{Name: "map_keys", takes: "v", call: keys},
	{Name: "map_values", takes: "v", call: values},
	{Name: "map_to_entries", takes: "v", call: entries},
	{Name: "map_to_redis_hset_args", takes: "v", call: hashFields},
}

func nth(e *Env, a []value.Value) (value.Value, string) {
	if n := a[0].Int(); n < 1 || n > int64(a[1].Len()) {
		return wrong("the array has no item with this number")
	}
	return e.Index(a[1], a[0].Int()-1), ""
}

func get(e *Env, a []value.Value) (value.Value, string) {
	if a[0].Kind() == value.Object {
		return e.Get(a[0], a[1].Text()), ""
	}
	i, ok := e.convertInt(a[1])
	switch {
	case !ok:
		return wrong("expected an integer")
	case a[0].Kind() == value.Text:
		e.Spend(len(a[0].Text()) / 8)
		if c := part(a[0].Text(), i.Int(), i.Int()+1); i.Int() >= 0 && c.Text() != "" {
			return c, ""
		}
		return value.Value{}, ""
	case a[0].Kind() == value.Array:
		return e.Index(a[0], i.Int()), ""
	default:
		return wrong("expected an array, an object or a text")
	}
}

func count(_ *Env, a []value.Value) (value.Value, string) {
	return value.OfInt(int64(a[0].Len())), ""
}

func first(_ *Env, a []value.Value) (value.Value, string) {
	if a[0].Len() == 0 {
		return wrong("expected an array that is not empty")
	}
	return a[0].Index(0), ""
}

func last(e *Env, a []value.Value) (value.Value, string) {
	if a[0].Len() == 0 {
		return wrong("expected an array that is not empty")
	}
	return e.Index(a[0], int64(a[0].Len()-1)), ""
}

// sublist has the start first only if there are three arguments.
func sublist(e *Env, a []value.Value) (value.Value, string) {
	start, length, array := int64(1), a[0].Int(), a[1]
	if len(a) == 3 {
		start, length, array = a[0].Int(), a[1].Int(), a[2]
	}
	if start < 1 || length < 0 || array.Kind() != value.Array {
		return wrong("expected a start from 1, a length from 0, and an array")
	}
	items := e.List(array) // the result keeps all of them
	from := min(start-1, int64(len(items)))
	return value.OfArray(items[from : from+min(length, int64(len(items))-from)]), ""
}

func contains(e *Env, a []value.Value) (value.Value, string) {
	for item := range a[1].Items() {
		if e.Spend(1); e.Equal(item, a[0]) {
			return value.OfBool(true), ""
		}
	}
	return value.OfBool(false), ""
}

func transform(e *Env, a []value.Value) (value.Value, string) {
	if a[0].Text() != "enrichArray" {
		return wrong("expected 'enrichArray'")
	}
	items := a[2].List()
	if a[1].Len()*len(items) > MaxText/8 {
		return tooLong()
	}
	for i, item := range items {
		if item.Kind() != value.Object {
			return wrong("expected an array of objects")
		}
		e.Alloc(1, value.BodyBytes)
		b := value.Builder{Budget: e.Budget}
		b.Merge(item)
		b.Merge(a[1])
		items[i] = b.Object()
	}
	return value.OfArray(items), ""
}

func newObject(*Env, []value.Value) (value.Value, string) { return value.OfObject(nil, nil), "" }

// object returns an argument that must be an object, or a text that is one in JSON.
func (e *Env) object(v value.Value) (value.Value, bool) {
	if v.Kind() == value.Text {
		v = e.Message.Parse(v.Text())
	}
	return v, v.Kind() == value.Object
}

// lookUp returns a member of a member, or the default that may follow the key and the object.
func (e *Env) lookUp(path []string, a []value.Value) (value.Value, string) {
	v, ok := e.object(a[1])
	if !ok {
		return wrong("expected an object")
	}
	for _, key := range path {
		v, _ = e.object(v)
		v = e.Get(v, key)
	}
	if v.Kind() == value.Undefined && len(a) == 3 {
		return a[2], ""
	}
	return v, ""
}

func getPath(e *Env, a []value.Value) (value.Value, string) {
	return e.lookUp(e.split(a[0].Text(), "."), a)
}

func getKey(e *Env, a []value.Value) (value.Value, string) {
	e.Read(a[0])
	e.Alloc(a[0].Len(), value.ItemBytes)
	path := keyPath(a[0])
	if path == nil {
		return wrong("expected a key, or an array of keys")
	}
	return e.lookUp(path, a)
}

// keyPath returns the keys that mget and mput take, or nil if v has none.
func keyPath(v value.Value) (path []string) {
	if v.Kind() == value.Text {
		return []string{v.Text()}
	}
	for key := range v.Items() {
		if key.Kind() != value.Text {
			return nil
		}
		path = append(path, key.Text())
	}
	return path
}

func (e *Env) put(path []string, a []value.Value) (value.Value, string) {
	const deepest = 100
	target, ok := e.object(a[2])
	if !ok || len(path) == 0 || len(path) > deepest {
		return wrong("expected a key and an object")
	}
	return e.Put(target, path, a[1]), ""
}

func putPath(e *Env, a []value.Value) (value.Value, string) {
	return e.put(e.split(a[0].Text(), "."), a)
}

func putKey(e *Env, a []value.Value) (value.Value, string) { return e.put(keyPath(a[0]), a) }

// each returns an array with what f returns for each member of an object.
func (e *Env) each(
	v value.Value, f func(key string, v value.Value) []value.Value,
) (value.Value, string) {
	v, ok := e.object(v)
	if !ok {
		return wrong("expected an object")
	}
	e.Alloc(v.Len(), 2*value.ItemBytes)
	items := make([]value.Value, 0, v.Len())
	for key, member := range v.Members() {
		items = append(items, f(key, member)...)
	}
	return value.OfArray(items), ""
}

func keys(e *Env, a []value.Value) (value.Value, string) {
	return e.each(a[0], func(key string, _ value.Value) []value.Value {
		return []value.Value{value.OfText(key)}
	})
}

func values(e *Env, a []value.Value) (value.Value, string) {
	return e.each(a[0], func(_ string, v value.Value) []value.Value { return []value.Value{v} })
}

func entries(e *Env, a []value.Value) (value.Value, string) {
	names := []string{"key", "value"}
	return e.each(a[0], func(key string, v value.Value) []value.Value {
		e.Alloc(1, value.BodyBytes+2*value.ItemBytes)
		return []value.Value{value.OfObject(names, []value.Value{value.OfText(key), v})}
	})
}

func hashFields(e *Env, a []value.Value) (value.Value, string) {
	return e.each(a[0], func(key string, v value.Value) []value.Value {
		if v.Kind() == value.Array || v.Kind() == value.Object || !v.Defined() {
			return nil
		}
		s, _ := e.TextOf(v)
		return []value.Value{value.OfText(key), value.OfText(s)}
	})
}
