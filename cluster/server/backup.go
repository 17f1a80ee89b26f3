package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
)

// backupService reads the state of the cluster for a backup.
type backupService struct {
	reprisev1.UnimplementedBackupServiceServer
	backend Backend
}

// BeginBackup begins a cut.
func (s *backupService) BeginBackup(ctx context.Context, _ *reprisev1.BeginBackupRequest) (*reprisev1.BeginBackupResponse, error) {
	cut, err := s.backend.BeginBackup(ctx)
	if err != nil {
		return nil, err
	}
	m := &reprisev1.BeginBackupResponse{Cut: cut.Number, ClusterId: cut.Cluster, FormatLevel: uint32(cut.FormatLevel), Settings: cut.Settings}
	for _, p := range cut.Partitions {
		part := &reprisev1.BackupPartition{Id: p.ID, Node: p.Node, Epoch: p.Epoch, Position: p.Position}
		for _, r := range p.Slots {
			part.Slots = append(part.Slots, &reprisev1.SlotRange{First: uint32(r.First), Last: uint32(r.Last)})
		}
		m.Partitions = append(m.Partitions, part)
	}
	return m, nil
}

// ReadBackup returns the next page of a partition.
func (s *backupService) ReadBackup(ctx context.Context, m *reprisev1.ReadBackupRequest) (*reprisev1.ReadBackupResponse, error) {
	page, err := s.backend.ReadBackup(ctx, cluster.BackupRead{
		Cut: m.GetCut(), Partition: m.GetPartition(), Node: m.GetNode(), After: m.GetAfter(), Known: m.GetKnown(), Since: m.GetSince(),
	})
	if err != nil {
		return nil, err
	}
	return &reprisev1.ReadBackupResponse{Rows: page.Rows, Sum: page.Sum[:], Last: page.Last, More: page.More, Size: uint64(page.Size), Changes: page.Changes}, nil
}

// EndBackup ends a cut, and records a complete backup.
func (s *backupService) EndBackup(ctx context.Context, m *reprisev1.EndBackupRequest) (*reprisev1.EndBackupResponse, error) {
	s.backend.EndBackup(ctx, m.GetCut())
	if m.GetStoredClusterId() != "" {
		if err := s.backend.RecordBackup(ctx, m.GetStoredClusterId()); err != nil {
			return nil, err
		}
	}
	return &reprisev1.EndBackupResponse{}, nil
}
