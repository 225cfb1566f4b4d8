package groupreport

import "github.com/tidemark-io/tidemark/internal/protocol/apis"

// LastCommitTag is the tagged field of ListGroups that changes whenever a group without members commits. It holds the
// offset of the group's latest commit record. The request has it empty.
const LastCommitTag apis.Number = 10_002

// CommittedSinceTag is the tagged field of OffsetFetch in which a coordinator tells since when
// an offset has been the committed one, in Unix milliseconds (8 bytes). A client that wants to
// know puts the empty field into the group of its request; the answer has it in the
// partitions of the response.
const CommittedSinceTag = 10_002

// StreamsStatusTag is the tagged field of StreamsGroupDescribe in which a coordinator repeats the status of a
// group's heartbeats, as text. The request has it empty.
const StreamsStatusTag = 10_080
