package rest

import (
	"encoding/json"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

type modeAnswer struct {
	Mode registry.Mode `json:"mode"`
}

// readableSettings catches up. Whoever has logged in may read the settings of a context, which hold for its subjects.
func (q *request) readableSettings() (*registry.State, error) {
	if registry.IsContext(q.scope()) {
		return q.Store.Current(q.ctx)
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
	detail, _ := json.Marshal(update)
	err = q.commit(change{"SetSchemaConfig", true, func(state *registry.State) ([]registry.Record, string, error) {
		if err := q.needRoomForSetting(state); err != nil {
			return nil, "", err
		}
		records, err := state.SetConfig(q.scope(), update)
		return records, string(detail), err
	}})
	if err != nil {
		return err
	}
	return reply(q, update)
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
		if err := q.needRoomForSetting(state); err != nil {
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
		return records, "", err
	}
	if err := q.commit(change{"DeleteSchemaMode", false, decide}); err != nil {
		return err
	}
	return reply(q, modeAnswer{old})
}
