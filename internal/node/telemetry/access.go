package telemetry

// The authorizer and the audit log.
var (
	refusals = define("tidemark_authorizer_denials_total", counter,
		"Requests that the ACLs do not allow, by outcome: denied, or observed if authorizer.mode=observe let the request pass.", "outcome")
	observing   = define("tidemark_authorizer_observing", gauge, "1 while authorizer.mode is observe, so that most ACLs are not enforced.")
	auditEvents = define("tidemark_audit_events_total", counter,
		"Events of the audit log, by outcome: written, or dropped because its disk was full, failed or fell behind.", "outcome")
)

// CollectAuthorizer registers a collector for the decisions of the authorizer.
func (r *Registry) CollectAuthorizer(read func() (denied, observed int64, on bool)) {
	r.onScrape([]*metric{refusals, observing}, nil, func(emit func(*metric, float64, ...string)) {
		denied, observed, on := read()
		emit(refusals, float64(denied), "denied")
		emit(refusals, float64(observed), "observed")
		var mode float64
		if on {
			mode = 1
		}
		emit(observing, mode)
	})
}

// CollectAudit registers a collector for the audit log.
func (r *Registry) CollectAudit(read func() (written, dropped int64)) {
	r.onScrape([]*metric{auditEvents}, nil, func(emit func(*metric, float64, ...string)) {
		written, dropped := read()
		emit(auditEvents, float64(written), "written")
		emit(auditEvents, float64(dropped), "dropped")
	})
}
