package producerstate

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// Reseal puts the right CRC on a snapshot that a test damaged.
func Reseal(b []byte) []byte {
	binary.BigEndian.PutUint32(b[snapshotCRCPos:], crc32.Checksum(b[snapshotBodyPos:], castagnoli))
	return b
}

// Snapshots returns the offsets of all snapshots, ascending.
func (m *Manager) Snapshots() []int64 { return slices.Clone(m.snapshots) }

// SnapshotPath returns the path of the snapshot at offset, if there is one.
func (m *Manager) SnapshotPath(offset int64) (path string, ok bool) {
	if !slices.Contains(m.snapshots, offset) {
		return "", false
	}
	return m.path(offset), true
}

// DeleteSnapshotsBefore removes the snapshots below offset.
func (m *Manager) DeleteSnapshotsBefore(offset int64) error {
	for _, s := range slices.Clone(m.snapshots) {
		if s < offset {
			if err := m.RemoveSnapshot(s); err != nil {
				return err
			}
		}
	}
	return nil
}
