// Package slips proves that one slip costs no record. TestOneSlipCostsNoRecord makes a table, and runs each of its cells
// on a copy of a stopped cluster that has every kind of topic, a group, a share group and schemas.
//
// A cell has four coordinates:
//
//   - where: a single node, a follower that later leads, or the leader of a cluster of three.
//   - slip: a row of fileSlips or of wrongRuns, or "chore" for one of the chores, which touch many files at once. In a
//     cluster, "pair" harms segments of other replicas too, and "late-disk" may hide a topic that was made meanwhile.
//   - what: a kind of file or directory of node 1, or of object in the bucket. The kinds are taken from the files that
//     the cluster has written, so a new kind joins by itself. The slip hits that kind in all partitions at once. A chore
//     has its name here.
//   - start: at once, or after a start that failed.
//
// The table lacks only the cells in which the slip would change nothing, such as a flipped bit in an empty file.
//
// A cell passes in one of three ways:
//
//   - served: all that was acknowledged is served, and nothing that was aborted or deleted.
//   - refused: the node or a partition refuses, the log has the cause and a remedy, and all is served once the files
//     are back. In a cluster this passes only for the few slips that no other replica can mend (mayNeedPerson).
//   - lost: the slip has destroyed the only copy of some batches, or the leader's own retention has dropped them. Nothing
//     else is missing, and the log names the partition and the place.
//
// In each cell node 1 comes to lead, retention, the cleaner and the uploads get their turn, and clients write. At the
// end, the other replicas and the bucket must still have everything.
//
// Two more places have the objects of restore points, with objectSlips (points_test.go):
//
//   - backup: a point or a pack of a single node has slipped. A restore takes the newest point that has not, names the
//     damage, and lacks only what that held. Then the original runs, and its next point must bring everything back.
//   - restoring: the first of three nodes is restored, and what it has left for the others has slipped. The second refuses.
//
// Without flags the test runs a sample that TESTKIT_SEED chooses. -cells takes a regular expression for the names of
// cells, so "-cells ." runs the whole table. -list-cells only prints the names.
package slips
