package app

import "log/slog"

// Logger returns the log of a command that runs as a service. It writes to Err, in --format.
func (a *App) Logger() *slog.Logger {
	if a.JSON() {
		return slog.New(slog.NewJSONHandler(a.Err, nil))
	}
	return slog.New(slog.NewTextHandler(a.Err, nil))
}
