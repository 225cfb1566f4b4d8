// Package admin has the everyday changes of a cluster, for the terminal and the console alike: of
// topics, groups, transactions, settings, quotas, leaders and schemas. Each is first a Plan, which
// tells its consequences in numbers. Other packages make plans too, with Plan.OnApply.
// Changes that take several steps are those of package change.
//
// Invariants: making a plan changes nothing. A plan names what it could not count, and never calls
// that zero. Plan.Apply does no more than the plan has shown: it deletes a topic by its id, and
// records only up to the offsets that were read for the plan. After a question, the plan is made again,
// and is applied only if it is Within the one that was shown.
package admin
