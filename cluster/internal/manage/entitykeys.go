package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// maxEntityNames is under how many names of a partition a key is looked for.
const maxEntityNames = 1000

// entitiesWithKey returns the entities of any name that have a key and fit a query, sorted by ID. Entities are listed by
// their names first. So it skips from one name to the next, and its cost does not depend on the number of entities.
func (rs *Runs) entitiesWithKey(ctx context.Context, q EntitiesQuery, key string) (EntitiesList, error) {
	if q.Prefix != "" || q.Token != "" || q.State {
		return EntitiesList{}, fmt.Errorf("%w: a key cannot be combined with a prefix, a cursor or payloads", api.ErrInvalid)
	}
	parts, err := rs.partitions()
	if err != nil {
		return EntitiesList{}, err
	}
	found := make([][]api.Entity, len(parts))
	err = route.InParallel(len(parts), func(i int) error {
		next := api.EntitiesRequest{Partition: parts[i].ID, Hub: q.Hub, Transient: true, Limit: 1}
		for range maxEntityNames + 1 {
			page, err := route.Entities.Read(ctx, rs.router, next)
			if err != nil || len(page.Entities) == 0 && page.Next == "" {
				return err
			}
			if next.After = page.Next; len(page.Entities) == 0 {
				continue
			}
			name, _ := page.Entities[0].Ref.ID.Entity()
			next.After = history.InstanceID("@" + name + "A") // follows all of "@name@", and no name has a capital
			ref := api.InstanceRef{Hub: q.Hub, ID: history.EntityID(name, key)}
			if p, _ := rs.router.PartitionOf(ref); p != next.Partition {
				continue
			}
			page, err = route.Entities.Read(ctx, rs.router, api.EntitiesRequest{
				Partition: next.Partition, Hub: q.Hub, Prefix: ref.ID, Transient: q.Transient, From: q.From, To: q.To, Limit: 1,
			})
			if err != nil {
				return err
			}
			if len(page.Entities) > 0 && page.Entities[0].Ref.ID == ref.ID {
				found[i] = append(found[i], page.Entities[0])
			}
		}
		return fmt.Errorf("%w: the entities have more than %d names; give the whole ID", api.ErrTooLarge, maxEntityNames)
	})
	if err != nil {
		return EntitiesList{}, fmt.Errorf("look for entities with the key: %w", err)
	}
	all := slices.Concat(found...)
	slices.SortFunc(all, func(a, b api.Entity) int { return cmp.Compare(a.Ref.ID, b.Ref.ID) })
	return EntitiesList{Entities: all}, nil
}
