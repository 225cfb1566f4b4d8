package finding

// The kinds that concern one consumer group.
const (
	RecordsExpired      Kind = "records_expired"
	RecordsSkipped      Kind = "records_skipped"
	RecordsUnfinished   Kind = "records_unfinished"
	RecordsPossiblyLost Kind = "records_possibly_lost"
	GroupLate           Kind = "group_late"
)

var groupKinds = []Spec{
	{RecordsExpired, Critical, []string{"RecordsExpiredUnread"}},
	{RecordsSkipped, Critical, []string{"ConsumerSkipsRecords"}},
	{RecordsUnfinished, Critical, []string{"ConsumerSkipsRecords", "ConsumerGivesUpRecords"}},
	{RecordsPossiblyLost, Warning, []string{"RecordsPossiblyLost"}},
	{GroupLate, Warning, []string{"ConsumerStalled", "ConsumerGone", "ConsumerTooSlow", "ConsumerAbandoned"}},
}
