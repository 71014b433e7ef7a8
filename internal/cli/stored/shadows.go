package stored

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/internal/cli/standalone"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// raiseShadowVersions adds an amount to the version of each shadow in a store that no broker has
// open. It returns their number.
func raiseShadowVersions(folder string, amount int64) (n int, _ error) {
	s, err := standalone.OpenToChange(folder)
	if err != nil {
		return 0, err
	}
	for shard := 0; shard < store.Shards && err == nil; shard++ {
		var raised int
		raised, err = raiseInShard(s, byte(shard), amount)
		n += raised
	}
	return n, errors.Join(err, s.Close())
}

// raiseInShard is raiseShadowVersions for one shard.
func raiseInShard(s *disk.Store, shard byte, amount int64) (int, error) {
	var all []store.Value
	err := s.ValueSizes(shard, shadow.IsTable, func(table, key string, _ int) {
		all = append(all, store.Value{Table: table, Key: key})
	})
	if err != nil || len(all) == 0 {
		return 0, err
	}
	return len(all), state.Commit(s, func(tx *store.Tx) error {
		for _, v := range all {
			v.Data, _, err = s.Get(v.Table, v.Key)
			if err != nil {
				return err
			}
			if err := shadow.RaiseVersion(&v, amount); err != nil {
				return fmt.Errorf("the shadow of %s: %w", v.Key, err)
			}
			if err := tx.Put(v.Table, v.Key, v.Data); err != nil {
				return err
			}
		}
		return nil
	})
}
