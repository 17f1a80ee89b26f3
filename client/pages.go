package client

import "iter"

// eachItem yields the items of all pages of a list. pageAt also returns the next cursor; empty: there is none.
func eachItem[Item any](pageAt func(cursor string) ([]Item, string, error)) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		for cursor := ""; ; {
			page, next, err := pageAt(cursor)
			if err != nil {
				yield(*new(Item), err)
				return
			}
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}
