// Package ranges says which offsets a log has, and why it lacks the others. It is pure.
//
// A Set divides the offsets below the log end:
//
//	below Start             deleted
//	from Start to Local     in the bucket
//	from Local on           in the segments
//	in a Gap                Missing, Damaged, Outdated or Unknown
//
// A start gets its Set from Resolve. After that, only an Edit changes it. Package log stores the result of an edit
// before it touches a segment, so a crash makes no offset Unknown in a log that has the file of its ranges.
//
// What a start finds, and what Resolve makes of it:
//
//	no segment has some offsets, and                                  they are
//	the checkpoint, the note "tiered" or the summary starts above     deleted
//	the summary or the note has left them to the bucket               in the bucket
//	the summary lists them, or an index of them is left               Missing
//	the summary has a gap there                                       what that gap was
//	the summary has neither records nor a gap there                   no gap: compacted, skipped or accepted
//	without a summary, they lie before the first segment
//	    which is a placeholder, or Apache Kafka has run               deleted
//	    and the node has recorded its starts at a clean stop          Missing
//	    otherwise                                                     Unknown
//	without a summary, they lie between two segments
//	    and Apache Kafka has run                                      no gap
//	    otherwise                                                     Unknown
//
// The other replicas decide about Unknown offsets. If none has them, GiveUp does.
//
// Invariants: Start <= Local. Gaps are sorted and not empty. A Set never changes, so readers need no lock.
package ranges
