package promise

// DamageIsMended holds for a batch that was damaged while its node was down.
var DamageIsMended = list("a damaged batch is found, and copied again from another replica",
	"fetches of that batch from the damaged replica, until its disk no longer has it", "serve-damage")

// LastCopyStays holds for what a node does, whatever faults have done to the other copies.
var LastCopyStays = list("no node removes the last readable copy of a committed record",
	"each removal, cut and rename of a segment, against the disks of all nodes", "clean-the-newest")
