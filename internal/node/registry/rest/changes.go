package rest

import (
	"fmt"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/node/registry/registryservice"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// change is a request that changes the scope in its path.
type change struct {
	action string // for the audit log
	// repeatable is as in registryservice.Change.
	repeatable bool
	// decide returns the records, and what the audit log is to say about them.
	decide func(*registry.State) (records []registry.Record, detail string, err error)
}

// commit carries a change out, and tells the audit log unless there was nothing to do.
func (q *request) commit(c change) error { return q.commitWithID(c, nil) }

// commitWithID is commit for a change whose answer has an id. highestIDs is as in registryservice.Change.
func (q *request) commitWithID(c change, highestIDs func() map[string]int32) error {
	detail := ""
	writes := false
	decide := func(state *registry.State) (records []registry.Record, err error) {
		records, detail, err = c.decide(state)
		writes = writes || len(records) > 0
		return records, err
	}
	err := q.Store.Change(q.ctx, registryservice.Change{Decide: decide, Repeatable: c.repeatable, HighestIDs: highestIDs})
	switch {
	case err == nil && writes:
		q.client.Changed(c.action, q.scope(), "", detail)
	case err != nil && asRefusal(err).Code != registry.Forbidden: // a denial has its own line
		q.client.Changed(c.action, q.scope(), strconv.Itoa(int(asRefusal(err).Code)), detail)
	}
	return q.namingReferrer(err)
}

func (q *request) register() error {
	d, err := registry.ParseDraft(q.body)
	if err != nil {
		return err
	}
	subject := q.scope()
	var v *registry.Version
	var decidedOn *registry.State
	decide := func(state *registry.State) (records []registry.Record, _ string, err error) {
		decidedOn = state
		if err := q.needToPropose(state, subject, d); err != nil {
			return nil, "", err
		}
		err = q.parsing(state, func(state *registry.State) (err error) {
			v, records, err = state.Register(subject, d, func(affectsAll bool) error {
				if affectsAll {
					return q.needImport()
				}
				return q.needOnSubject(acl.Write)
			})
			return err
		})
		if err == nil && len(records) == 0 && !q.holds(subject) && !q.readsByReference(state, v) {
			err = q.needOnSubject(acl.Write)
		}
		if err != nil {
			return nil, "", err
		}
		return records, fmt.Sprintf("version %d with id %d", v.Number, v.ID), nil
	}
	givenID := func() map[string]int32 { return map[string]int32{v.Context(): v.ID} }
	if err := q.commitWithID(change{"RegisterSchema", true, decide}, givenID); err != nil {
		return err
	}
	return q.replyVersion(decidedOn, v)
}

// needToPropose refuses a client that may not even find out whether a subject has a draft. One that cannot read the
// subject is asked for Write, so that its denial names the right that producers need.
func (q *request) needToPropose(state *registry.State, subject string, d *registry.Draft) error {
	if d.Text == "" { // the answer has the text of the newest version
		if err := q.needRead(subject); err != nil {
			return err
		}
	}
	if !q.readsAnyOf(state, subject) {
		if err := q.needOnSubject(acl.Write); err != nil {
			return err
		}
	}
	return q.needReferences(state, subject, d)
}

// needOnSubject is like need, for a route that has no meaning for a whole context.
func (q *request) needOnSubject(op acl.Operation) error {
	if registry.IsContext(q.scope()) {
		return registry.Refuse(registry.InvalidSubject, "%q is not the name of a subject", q.scope())
	}
	return q.need(op, q.scope())
}

func (q *request) deletion(numbers ...int32) string {
	if q.flag("permanent") {
		return fmt.Sprint("permanent deletion of versions ", numbers)
	}
	return fmt.Sprint("soft deletion of versions ", numbers)
}

func (q *request) deleteVersion() error {
	number, err := q.number()
	if err != nil {
		return err
	}
	if err := q.needOnSubject(acl.Delete); err != nil {
		return err
	}
	var deleted int32
	err = q.commit(change{"DeleteSchemaVersion", false, func(state *registry.State) ([]registry.Record, string, error) {
		v, records, err := state.DeleteVersion(q.scope(), number, q.flag("permanent"))
		if err != nil {
			return nil, "", err
		}
		deleted = v.Number
		return records, q.deletion(deleted), nil
	}})
	if err != nil {
		return err
	}
	return reply(q, deleted)
}

func (q *request) deleteSubject() error {
	if err := q.needOnSubject(acl.Delete); err != nil {
		return err
	}
	var deleted []int32
	err := q.commit(change{"DeleteSubject", false, func(state *registry.State) ([]registry.Record, string, error) {
		versions, records, err := state.DeleteSubject(q.scope(), q.flag("permanent"))
		deleted = numbersOf(versions)
		return records, q.deletion(deleted...), err
	}})
	if err != nil {
		return err
	}
	return reply(q, deleted)
}

func (q *request) deleteContext() error {
	context := contextNamed(q.args[0])
	q.args[0] = registry.Qualify(context, "")
	if err := q.need(acl.AlterConfigs, q.scope()); err != nil {
		return err
	}
	err := q.commit(change{"DeleteSchemaContext", true, func(state *registry.State) ([]registry.Record, string, error) {
		records, err := state.DeleteContext(context)
		return records, "", err
	}})
	if err != nil {
		return err
	}
	return reply(q, struct{}{})
}
