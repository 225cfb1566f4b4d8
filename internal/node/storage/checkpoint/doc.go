// Package checkpoint reads and writes Kafka's small text files: the four offset
// checkpoints of a data directory and the leader-epoch-checkpoint of a partition
// (CheckpointFile.java, OffsetCheckpointFile.java and LeaderEpochCheckpointFile.java in
// Apache Kafka 4.4). Other packages use WriteFile and ReadFile for their own small files.
//
// Invariants:
//
//   - After WriteFile has returned nil, a power cut leaves the new content. Before that
//     it leaves the old or the new content, never a mixture.
//   - A file that does not parse is ErrCorrupt. There is no panic and no partial result.
//
// The caller must make sure that no two goroutines write the same path.
package checkpoint
