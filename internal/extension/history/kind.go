package history

// Kind says what an Event is. A later release may send others.
type Kind string

// What happens to a node. Event.Node is that node.
const (
	// Started has the release in Text.
	Started Kind = "started"
	// Stopped has a Text if the node has stopped because of a failure.
	Stopped Kind = "stopped"
	// Crashed is noted by the next start. AtMs is when the node was last known alive, and TookMs the time from then to
	// that start.
	Crashed Kind = "crashed"
	// Paused is noted when a process that did not run for TookMs resumes.
	Paused   Kind = "paused"
	Fenced   Kind = "fenced"
	Unfenced Kind = "unfenced"
	// Unasked is something that a node has done or refused by itself. Action says what, and it may name a topic or a group.
	Unasked Kind = "unasked"
)

// What happens to partitions. They are in Event.Topics.
const (
	// LeadersChanged includes partitions that are left without a leader.
	LeadersChanged Kind = "leaders_changed"
	ISRShrank      Kind = "isr_shrank"
	ISRGrew        Kind = "isr_grew"
	Reassigned     Kind = "reassigned"
	// UncleanElection has made a leader of a replica that may lack committed records.
	UncleanElection Kind = "unclean_election"
	// Truncated says that the replica on Event.Node has given up records that it did not know to be committed.
	Truncated Kind = "truncated"
	// Lost says that the replica on Event.Node has given up records that were, or may have been, acknowledged. Text says
	// why.
	Lost Kind = "lost"
	// RecordsDeleted is a log start that DeleteRecords, or a retention that was just shortened, has raised. Text says
	// which.
	RecordsDeleted Kind = "records_deleted"
)

// What people and applications change.
const (
	// TopicCreated, TopicGrown and TopicDeleted have Topics with a Size, and without Partitions.
	TopicCreated Kind = "topic_created"
	TopicGrown   Kind = "topic_grown"
	TopicDeleted Kind = "topic_deleted"
	// SettingsChanged has Settings. They are those of its one topic, its Group, its Node, or else of the cluster.
	SettingsChanged Kind = "settings_changed"
	// StaticSettingsChanged has the Settings of Node that differ from those of its previous start.
	StaticSettingsChanged Kind = "static_settings_changed"
	// VersionChanged has one Setting, with the releases that Node ran before and after a restart.
	VersionChanged Kind = "version_changed"
	// FeaturesChanged has the cluster's feature levels as Settings.
	FeaturesChanged Kind = "features_changed"
	// QuotaChanged has Settings, and the user, client id or address in Text.
	QuotaChanged Kind = "quota_changed"
	// AlertLimitChanged has the Settings that "group expect" now states for Group, which may end with *.
	AlertLimitChanged Kind = "alert_limit_changed"
	// Rebalanced has Group and Rebalance. TookMs is the pause.
	Rebalanced Kind = "rebalanced"
	// OffsetsReset says that somebody who is no member has moved the commits of Group.
	OffsetsReset Kind = "offsets_reset"
	// GroupDeleted says that somebody has deleted Group, with its commits.
	GroupDeleted Kind = "group_deleted"
	// Held says that Group stands at one record since AtMs, and Released that it moves again. Their partition has a Hold.
	Held     Kind = "held"
	Released Kind = "released"
)

// The start and the end of something that can alert. Both have an Event.Finding, and the same Key. AtMs is when the
// finding took effect in the first, and when it ended in the second.
const (
	FindingStarted Kind = "finding_started"
	FindingEnded   Kind = "finding_ended"
)

// IsFinding reports whether such an event starts or ends a finding.
func (k Kind) IsFinding() bool { return k == FindingStarted || k == FindingEnded }

// FilePrefix begins the name of each file of a history.
const FilePrefix = "history-"

// The texts of RecordsDeleted. They are part of the format, and never change.
const (
	ByRetention = "the retention was shortened"
	ByRequest   = "a client has asked for it"
)

// LossKinds returns the kinds that lose. A query for only these is cheap.
func LossKinds() []Kind { return []Kind{UncleanElection, Lost} }

// Loses reports whether such an event has, or may have, cost acknowledged records.
func (k Kind) Loses() bool { return k == UncleanElection || k == Lost }
