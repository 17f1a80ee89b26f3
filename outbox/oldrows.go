package outbox

import "context"

// takeBack lets each "send" wait again that a relay of release 0.4 has refused because it did not know the operation,
// and the later events of its instance, which may have missed their run. Only such a relay leaves a time in a refused
// row. A row with no other attempt has had no effect, so it becomes new, and cannot be too old. The others need a later
// time to get past their refusal.
func (b *Outbox) takeBack(ctx context.Context) error {
	const byOld = `refused = 1 AND due > 0`
	for after := int64(0); ; {
		var page []int64
		err := b.takeTurn(ctx, false, func(s session) (err error) {
			page, err = s.ids(`SELECT id FROM {rows} WHERE `+s.span(1, "$1", lastID)+` AND due > 0 AND operation = 'send' ORDER BY refused, id LIMIT $2`, after, changedAtOnce)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		err = b.takeTurn(ctx, true, func(s session) error {
			return s.among(page, nil, `UPDATE {rows} SET refused = 0, due = 0, sent = CASE WHEN attempts > 1 THEN sent + 1 END,
				attempts = CASE WHEN attempts > 1 THEN attempts ELSE 0 END
				WHERE id IN (SELECT id FROM {rows} WHERE `+byOld+` AND id IN (SELECT o.id FROM
				(SELECT task_hub, instance, MIN(id) AS id FROM {rows} WHERE id {ids} GROUP BY task_hub, instance) r, {rows} o
				WHERE o.task_hub = r.task_hub AND o.instance = r.instance AND o.refused = 1 AND o.id >= r.id
				AND o.operation IN ('raise', 'send'))`+s.either(` FOR UPDATE SKIP LOCKED)`, `)`))
		})
		if after = page[len(page)-1]; err != nil {
			return err
		}
	}
}
