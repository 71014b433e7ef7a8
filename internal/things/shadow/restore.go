package shadow

import "github.com/uniomq/unio/store"

// MaxRaise is the highest amount for RaiseVersion.
const MaxRaise = 1_000_000_000

// IsTable reports whether a table of the store has shadows, of any tenant.
func IsTable(table string) bool { return documents.HasSubTable(table) }

// RaiseVersion adds an amount to the version of a stored shadow, also of one that is deleted. After
// a restore, devices would otherwise ignore updates with versions that they have seen already.
func RaiseVersion(v *store.Value, amount int64) error {
	d, err := decode(v.Data)
	if err != nil {
		return err
	}
	d.version += amount
	v.Data, _ = d.encode(len(v.Data))
	return nil
}
