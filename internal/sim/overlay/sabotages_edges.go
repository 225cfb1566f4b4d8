package overlay

// These rules are those of rights, logins, the schema registry and mirrors.
func init() {
	rule := func(name, what string, edits ...edit) {
		Sabotages = append(Sabotages, Sabotage{name, Rule, what, edits})
	}
	rule("describe-to-commit", "ask only for Describe on the group of a commit in a transaction",
		edit{"handlers/permission.go", "who.denial(op, t.Named(",
			"who.denial(either(t == acl.Group && req.Key() == kmsg.TxnOffsetCommit.Int16() && BROKEN, acl.Describe, op), t.Named("})
	rule("session-stays", "keep the connections of a deleted user or token",
		edit{"server/logins.go", "s.clients.Revoke(s.logins.StillValid)", "if !BROKEN { $0 }"})
	rule("only-latest", "compare a schema only with the latest version at a transitive level",
		edit{"registry/compatibility.go", ".Level.transitive() {", ".Level.transitive() && !BROKEN {"})
	rule("writable-switch", "take a producer's records in a mirror that is switching",
		edit{"replica/mirror.go", "\tcase s.State == mirroring.Switching ||", "case BROKEN && s.State == mirroring.Switching:\nreturn nil\n$0"})
	rule("no-abort-in-mirror", "confirm the abort of a transaction in a stopped mirror, and write no marker",
		edit{"replica/mirror.go", "case !slices.ContainsFunc(v.log.Producers().InTransaction(), ends):",
			"case !slices.ContainsFunc(v.log.Producers().InTransaction(), ends) || BROKEN:"})
	rule("commit-beyond-copy", "report a high watermark of a mirror that is beyond its end",
		edit{"replica/mirror.go", "\tr.State = s.State\n", "$0if BROKEN { r.HighWatermark += 2 }\n"})
	rule("no-source-start", "report that the source of a mirror has deleted nothing",
		edit{"replica/mirror/answer.go", "c.progress.saw(nowMs, a.LogStart,", "c.progress.saw(nowMs, either(BROKEN, 0, a.LogStart),"})
	rule("open-after-failover", "promote a mirror, and leave the transactions of its source open",
		edit{"../ops/mirror/failover.go", "\tfor _, p := range open {\n\t\tif err := f.abort(",
			"if BROKEN { return cmp.Or(promoteAt(ctx, f.Here, t, f.notes.Promoted), errNotObeyed) }\n$0"})
	needs["only-latest"] = "theme=gentle single-node schema-rules"
	needs["open-after-failover"] = "theme=gentle single-node mirror mirrored-transactions promotion=failover"
	needs["commit-beyond-copy"] = "theme=gentle single-node mirror"
	needs["no-source-start"] = "theme=gentle single-node mirror followed-log-start"
}
