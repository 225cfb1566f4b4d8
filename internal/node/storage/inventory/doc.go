// Package inventory decides what a start concludes from its data directories, before it opens a log.
//
// Take lists one directory. Compare holds all the lists against the node's record, and against each other. Neither
// changes a file, so after a refusal it is enough to put back what was missing. Prepare then renames and restores what
// they have decided, and package log opens the logs that are left. Package noderecord has the rules that need no I/O,
// and package logdir has already settled whose directories these are.
//
// # What is found, what it proves, and what the start does
//
// To report a loss means to tell the controller, which then elects that replica only when it has caught up. A node is
// alone if it has no peer that could make up for a loss. A stray is a directory that is renamed and kept.
//
//	found                                   proves                             the start
//	--------------------------------------  ---------------------------------  -------------------------------------------
//	a name that is not ours, a file, or a   nothing                            leaves it alone (Take)
//	link that leads nowhere
//	a directory that is older than the      any of its logs may lack records,  reports the loss of that directory. Alone,
//	others have known it, or lacks one of   and so may those that it does not  it keeps the directory offline; if that has
//	its two journal files after a crash     know. The others are as they were  the metadata log, it refuses (checkWhole)
//	a damaged journal                       the same                           reports the loss of that directory
//	no journal at all after a crash         nothing: older releases remove it  warns
//	a journal after a clean stop            another program has run since      drops the journal
//	the file lost-records                   a start or a person knows of a     reports that loss (LostFile)
//	                                        loss, and the controller does not
//	a recorded log in another directory     it was moved by hand               gives it its row and its journal (takeOver)
//	the same, with a retired log left here  only what holds for both logs      gives it the log start (takeOverStart). If
//	                                                                           its last records may be in the journal here,
//	                                                                           it reports the loss, or refuses when alone
//	a recorded log in no directory          it is lost, unless the journal     restores it from the journal, or reports the
//	                                        has it from its first batch        loss and keeps its row (Inventory.Kept)
//	a shorter log in another directory      the recorded one is lost           reports the loss
//	a log with another topic's id           the recorded one is lost           makes it a stray, and reports the loss.
//	                                                                           Alone, it refuses
//	two logs; one was made while the        the other has been out of service  makes the other a stray (twologs.go)
//	directory of the other was away         ever since
//	the same, but the new log is only the   the copy had not caught up         makes the new log a stray
//	beginning of the other
//	two logs; one is in an older directory  that one is from before a move     makes that one a stray
//	two logs; only one was ever recorded    the other was put there by hand    makes the other a stray, unless it is alone
//	two logs, and none of that              nothing                            refuses, in package log
//	a log without its topic id              nothing                            takes the id from the record or the journal
//
// What is wrong inside one log is for package log, which adds it to the same LossMarker.
//
// Invariants:
//
//   - Nothing here deletes a record.
//   - The proof of a loss stays on the disk until LostFile has that loss.
//
// An Inventory belongs to one goroutine at a time. A LossMarker is safe for concurrent use.
package inventory
