package rest

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

type modeAnswer struct {
	Mode registry.Mode `json:"mode,omitempty"`
}

// readableSettings catches up. Whoever has logged in may read the settings of a context, which hold for its subjects.
func (q *request) readableSettings() (*registry.State, error) {
	if registry.IsContext(q.scope()) {
		return q.caughtUp()
	}
	return q.readable()
}

func (q *request) config() error {
	state, err := q.readableSettings()
	if err != nil {
		return err
	}
	if q.flag("defaultToGlobal") {
		return reply(q, state.Config(q.scope()))
	}
	own, err := state.OwnConfig(q.scope())
	if err != nil {
		return err
	}
	return reply(q, own)
}

func (q *request) setConfig() error {
	if err := q.need(acl.AlterConfigs, q.scope()); err != nil {
		return err
	}
	update, err := registry.ParseConfigUpdate(q.body)
	if err != nil {
		return err
	}
	if err := q.checkOptions(update.Options); err != nil {
		return err
	}
	err = q.commit(change{"SetSchemaConfig", true, func(state *registry.State) ([]registry.Record, string, error) {
		if err := q.needRoomForSetting(state, update.Options); err != nil {
			return nil, "", err
		}
		records, err := state.SetConfig(q.scope(), update)
		return records, auditDetail(update), err
	}})
	if err != nil {
		return err
	}
	return reply(q, update)
}

// checkOptions refuses options while a broker that ignores them may run. An alias sends the registrations of its
// users to another subject, so it needs the right to configure that subject too.
func (q *request) checkOptions(options registry.Options) error {
	if options.SizeBytes() == 0 {
		return nil
	}
	allowed, err := q.Store.Allows(q.ctx, formats.SchemaOptions)
	if err != nil {
		return err
	}
	if !allowed {
		return registry.Refuse(registry.NotPermitted, "an alias, a compatibility group, and default or overriding "+
			`metadata and rules need %s %d; run "tidemark cluster upgrade"`, formats.Feature, formats.LevelOf(formats.SchemaOptions))
	}
	if options.Alias == "" {
		return nil
	}
	return q.need(acl.AlterConfigs, options.Alias)
}

// auditDetail describes an update for the audit log. It leaves out what is within metadata and rules, which may be
// large or secret.
func auditDetail(update registry.ConfigUpdate) string {
	for _, metadata := range []**registry.Metadata{&update.DefaultMetadata, &update.OverrideMetadata} {
		if *metadata != nil {
			*metadata = &registry.Metadata{}
		}
	}
	for _, rules := range []**registry.RuleSet{&update.DefaultRuleSet, &update.OverrideRuleSet} {
		if *rules != nil {
			*rules = &registry.RuleSet{}
		}
	}
	detail, _ := json.Marshal(update) // it has nothing that JSON refuses
	if len(update.Removed) == 0 {
		return string(detail)
	}
	return string(detail) + ", and removes " + strings.Join(update.Removed, ", ")
}

func (q *request) deleteConfig() error {
	if err := q.need(acl.AlterConfigs, q.scope()); err != nil {
		return err
	}
	var old registry.Config
	decide := func(state *registry.State) (records []registry.Record, _ string, err error) {
		old, records, err = state.DeleteConfig(q.scope())
		return records, "", err
	}
	if err := q.commit(change{"DeleteSchemaConfig", false, decide}); err != nil {
		return err
	}
	return reply(q, old)
}

func (q *request) mode() error {
	state, err := q.readableSettings()
	if err != nil {
		return err
	}
	if q.flag("defaultToGlobal") {
		return reply(q, modeAnswer{state.Mode(q.scope())})
	}
	own, err := state.OwnMode(q.scope())
	if err != nil {
		return err
	}
	return reply(q, modeAnswer{own})
}

func (q *request) setMode() error {
	mode, err := registry.ParseMode(q.body)
	switch {
	case err != nil:
	case mode == registry.Import:
		err = q.needImport()
	default:
		err = q.need(acl.AlterConfigs, q.scope())
	}
	if err != nil {
		return err
	}
	err = q.commit(change{"SetSchemaMode", true, func(state *registry.State) ([]registry.Record, string, error) {
		if err := q.needRoomForSetting(state, registry.Options{}); err != nil {
			return nil, "", err
		}
		records, err := state.SetMode(q.scope(), mode, q.flag("force"))
		return records, string(mode), err
	}})
	if err != nil {
		return err
	}
	return reply(q, modeAnswer{mode})
}

func (q *request) deleteMode() error {
	if err := q.need(acl.AlterConfigs, q.scope()); err != nil {
		return err
	}
	var old registry.Mode
	decide := func(state *registry.State) (records []registry.Record, _ string, err error) {
		old, records, err = state.DeleteMode(q.scope())
		if err != nil || !q.flag("recursive") {
			return records, "", err
		}
		subjects, more := state.DeleteModesWithin(q.scope())
		for _, subject := range subjects {
			if !q.client.May(acl.AlterConfigs, topicOf(subject), false) {
				return nil, "", registry.Refuse(registry.Forbidden, "this needs AlterConfigs on each topic whose subject has a mode")
			}
		}
		return append(records, more...), fmt.Sprintf("with the modes of %d subjects", len(subjects)), nil
	}
	if err := q.commit(change{"DeleteSchemaMode", false, decide}); err != nil {
		return err
	}
	return reply(q, modeAnswer{old})
}
