package groupreport

// CommittedSinceTag is the tagged field of OffsetFetch in which a coordinator tells since when
// an offset has been the committed one, in Unix milliseconds (8 bytes). A client that wants to
// know puts the empty field into the group of its request; the answer has it in the
// partitions of the response.
const CommittedSinceTag = 10_002

// StreamsStatusTag is the tagged field of StreamsGroupDescribe in which a coordinator repeats the status of a
// group's heartbeats, as text. The request has it empty.
const StreamsStatusTag = 10_080
