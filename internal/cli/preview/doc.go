// Package preview shows the plans of package admin in the terminal, asks, and applies them.
package preview
