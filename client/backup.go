package client

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// Cut is the state of a whole cluster at one consistent moment. Nodes hold it for a backup. The
// package backup does the rest.
type Cut struct {
	Number      uint64
	Cluster     string // its ID
	FormatLevel int
	Partitions  []CutPartition
	// Settings are those of the task hubs, in JSON. Only a restore needs to understand them.
	Settings []byte
	// Stored tells [Client.EndBackup] that the backup of this cut is complete in its store.
	Stored bool
}

// CutPartition says where the state of a partition is held.
type CutPartition struct {
	ID    uint32
	Slots []SlotRange
	Node  string
	Epoch uint64
	// Position names the state.
	Position []byte
	// Since, if you set it to the Position of an earlier cut, asks [Client.ReadBackup] only for the changes since.
	Since []byte
}

// BackupPage is a part of a partition's rows, in the order of their keys.
type BackupPage struct {
	// Rows is the page; nil if the caller has it already.
	Rows []byte
	Sum  [32]byte // SHA-256 of the page
	Size int      // its length, also if Rows is nil
	Last []byte   // the key of its last row
	More bool     // another page follows
	// Changes is set if the rows are the changes since [CutPartition].Since. A node that does not know them sends all rows.
	Changes bool
}

// BeginBackup makes all partitions take part in a new cut. End it with [Client.EndBackup].
func (c *Client) BeginBackup(ctx context.Context) (Cut, error) {
	what := c.general("begin-backup", "begin a backup")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewBackupServiceClient, reprisev1.BackupServiceClient.BeginBackup, &reprisev1.BeginBackupRequest{})
	if err != nil {
		return Cut{}, err
	}
	cut := Cut{Number: m.GetCut(), Cluster: m.GetClusterId(), FormatLevel: int(m.GetFormatLevel()), Settings: m.GetSettings()}
	for _, p := range m.GetPartitions() {
		part := CutPartition{ID: p.GetId(), Node: p.GetNode(), Epoch: p.GetEpoch(), Position: p.GetPosition()}
		for _, s := range p.GetSlots() {
			part.Slots = append(part.Slots, SlotRange{First: s.GetFirst(), Last: s.GetLast()})
		}
		cut.Partitions = append(cut.Partitions, part)
	}
	return cut, nil
}

// ReadBackup returns the page behind the one that ends with the key after; nil: the first page. If
// known is the SHA-256 of that page, its rows are left out. Error: [ErrCutGone].
func (c *Client) ReadBackup(ctx context.Context, cut Cut, p CutPartition, after, known []byte) (BackupPage, error) {
	what := c.general("read-backup", "read partition %d for a backup", p.ID)
	m, err := ask(ctx, c, what, reprisev1.NewBackupServiceClient, reprisev1.BackupServiceClient.ReadBackup, &reprisev1.ReadBackupRequest{
		Cut: cut.Number, Partition: p.ID, Node: p.Node, After: after, Known: known, Since: p.Since,
	})
	if err != nil {
		return BackupPage{}, err
	}
	page := BackupPage{Rows: m.GetRows(), Size: int(m.GetSize()), Last: m.GetLast(), More: m.GetMore(), Changes: m.GetChanges()}
	if copy(page.Sum[:], m.GetSum()) != len(page.Sum) {
		return BackupPage{}, fmt.Errorf("%s: the node sent no checksum", what.what)
	}
	return page, nil
}

// EndBackup lets the nodes forget a cut. If cut.Stored is set, the cluster records the time as
// [Cluster].LastBackup.
func (c *Client) EndBackup(ctx context.Context, cut Cut) error {
	what := c.general("end-backup", "end a backup")
	req := &reprisev1.EndBackupRequest{Cut: cut.Number}
	if cut.Stored {
		req.StoredClusterId = cut.Cluster
	}
	_, err := ask(ctx, c, what, reprisev1.NewBackupServiceClient, reprisev1.BackupServiceClient.EndBackup, req)
	return err
}
