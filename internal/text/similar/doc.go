// Package similar finds the name that somebody who has made a typing error probably meant.
package similar
