package main

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
)

type (
	Document struct {
		Customer string
		Number   int
	}
	// Cursor says which documents to list.
	Cursor struct {
		Customer string
		After    int
	}
)

var (
	Reindex = reprise.NewOrchestrator[string, reprise.BatchReport]("batch.reindex")
	List    = reprise.NewActivity[Cursor, reprise.Page[Document, Cursor]]("batch.list", reprise.NoEffect())
	Index   = reprise.NewActivity[Document, reprise.None]("batch.index")

	ErrDamaged = reprise.NewError("batch.damaged", "the document cannot be read")
)

func reindex(o *reprise.Orchestration, customer string) (reprise.BatchReport, error) {
	return reprise.Batch(o, List, Index, reprise.Limit(4),
		reprise.From(Cursor{Customer: customer}), reprise.Tolerate(3))
}

const pageSize = 5

func list(ctx context.Context, at Cursor) (page reprise.Page[Document, Cursor], err error) {
	page.Items, err = documentsAfter(ctx, at.Customer, at.After, pageSize)
	if len(page.Items) == pageSize {
		page.Next = Cursor{at.Customer, page.Items[pageSize-1].Number}
	}
	return page, err
}

// Each customer has these documents, numbered from 1, and one of them is damaged.
const documents, damaged = 12, 7

// documentsAfter stands for a query: SELECT … WHERE customer = ? AND number > ? ORDER BY number LIMIT ?
func documentsAfter(ctx context.Context, customer string, after, limit int) (found []Document, _ error) {
	for number := after + 1; number <= min(after+limit, documents); number++ {
		found = append(found, Document{customer, number})
	}
	return found, ctx.Err()
}

func bind(r *reprise.Registry, world outside.World) {
	reprise.Bind(r, Reindex, reindex)
	reprise.Bind(r, List, list)
	reprise.Bind(r, Index, reprise.NoOutput(func(ctx context.Context, d Document) error {
		if d.Number == damaged {
			return ErrDamaged
		}
		_, err := world.Post(ctx, "/index", d)
		return err
	}))
}

func main() {
	local.Run(bind, func(ctx context.Context, c *client.Client) error {
		report, err := client.Execute(ctx, c, Reindex, "acme", client.WithID("reindex-acme"))
		if err != nil {
			return err
		}
		fmt.Printf("%d documents are indexed, and %d failed\n", report.Done, report.Failed)
		for failed, err := range client.FailedItems[Document](ctx, c, "reindex-acme") {
			if err != nil {
				return err
			}
			fmt.Printf("document %d: %v\n", failed.Item.Number, failed.Err)
		}
		return nil
	})
}
